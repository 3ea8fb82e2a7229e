package io.redislock.spring.boot.internal.transaction.context;

import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Mono;

/**
 * Turns the commit of a transaction into a rollback.
 *
 * @param reason must not be a {@code TransactionException}, after which Spring would skip the rollback
 */
public record CommitVeto(Throwable reason) implements TransactionSynchronization {

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        return Mono.error(reason);
    }
}
