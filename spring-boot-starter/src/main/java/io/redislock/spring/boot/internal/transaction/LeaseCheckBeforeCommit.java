package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.LeaseCheck;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Mono;

/**
 * Rolls a reactive transaction back if its {@link LeaseCheck} fails. Register it after the body has ended, so that it
 * follows the application's own callbacks. A listener would run later still, but has no Reactor context.
 */
record LeaseCheckBeforeCommit(LeaseCheck check) implements TransactionSynchronization {

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        return readOnly ? Mono.empty() : Mono.defer(check::failIfLapsed);
    }
}
