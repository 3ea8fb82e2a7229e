package io.redislock.spring.boot.internal.transaction;

import java.util.HashMap;
import java.util.Map;

import org.springframework.core.Ordered;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.support.ResourceHolder;
import reactor.core.publisher.Mono;

/**
 * Makes it safe to roll a transaction back before its body has stopped. That ends the deadlock with a clean-up that
 * waits for one of the transaction's rows.
 *
 * <p>The database would auto-commit the body's further statements. So the transaction's connections are hidden from
 * the body, and Spring's end of the transaction is put off until the body has stopped. The lock waits for that end.
 */
final class EarlyRollback implements TransactionSynchronization, Ordered {

    private final Map<Object, Object> resources;
    private final Map<Object, Object> hidden = new HashMap<>();
    private final Mono<Void> bodyStopped;

    /** Hides the connections at once. */
    EarlyRollback(TransactionContext transaction, Mono<Void> bodyStopped) {
        this.resources = transaction.getResources();
        this.bodyStopped = bodyStopped;
        TransactionState.of(transaction).resources().forEach((key, resource) -> {
            if (resource instanceof ResourceHolder) {
                hidden.put(key, resource);
                resources.put(key, new TransactionWasRolledBack());
            }
        });
    }

    /** The other callbacks expect to find their resources. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public Mono<Void> afterCompletion(int status) {
        return bodyStopped.then(Mono.fromRunnable(() -> hidden.forEach(resources::replace)));
    }

    /** Spring fails to cast this to a connection, and names it in the error. Without it, Spring would open another. */
    private static final class TransactionWasRolledBack {
    }
}
