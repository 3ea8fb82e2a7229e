package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.reactor.internal.work.LeaseCheck;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Decides whether a reactive transaction may commit, by the locks around it and those that it keeps. Callbacks without
 * an order run as they were registered, so register one after the body has ended, to follow the application's own. A
 * listener would run later still, but has no Reactor context.
 *
 * <p>Its error must not be a {@code TransactionException}, after which Spring would skip the rollback.
 */
public record CommitCheck(Mono<Void> check) implements TransactionSynchronization {

    /** Many calls may join a transaction, so the one check of the locks that it keeps is moved, and not repeated. */
    public static void register(Set<TransactionSynchronization> callbacks, @Nullable LeaseCheck around) {
        synchronized (callbacks) { // parallel branches share the set
            if (around != null) {
                callbacks.add(new CommitCheck(Mono.defer(around::failIfLapsed)));
            }
            ReactiveTransactionLocks inside = ReactiveTransactionLocks.findIn(callbacks);
            if (inside != null) {
                callbacks.remove(inside.check);
                callbacks.add(inside.check);
            }
        }
    }

    /**
     * Wraps a body outside any lock. A {@code Flow} stays as it is, because a conversion would change its demand.
     *
     * @param outermost what {@link #isOutsideTransactions} says of its caller. A cancel then ends all transactions.
     */
    @SuppressWarnings("unchecked")
    public static <B extends @Nullable Object> B registerAfter(B body, boolean outermost) {
        if (body instanceof Mono<?> mono) {
            return (B) Mono.deferContextual(context -> mono.doOnTerminate(() -> registerIfKeeping(context))
                    .doOnCancel(() -> onCancel(context, outermost)));
        }
        if (body instanceof Flux<?> flux) {
            return (B) Flux.deferContextual(context -> flux.doOnTerminate(() -> registerIfKeeping(context))
                    .doOnCancel(() -> onCancel(context, outermost)));
        }
        return body;
    }

    public static boolean isOutsideTransactions(ContextView caller) {
        return !caller.hasKey(TransactionContext.class);
    }

    private static void onCancel(ContextView body, boolean outermost) {
        if (outermost) {
            body.<TransactionContext>getOrEmpty(TransactionContext.class).ifPresent(ReactiveTransactionLocks::abandon);
        }
    }

    private static void registerIfKeeping(ContextView body) {
        body.<TransactionContext>getOrEmpty(TransactionContext.class).filter(ReactiveTransactionLocks::mayKeepLocks)
                .map(TransactionContext::getSynchronizations).ifPresent(callbacks -> register(callbacks, null));
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        return readOnly ? Mono.empty() : check;
    }
}
