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
 * Checks before a reactive transaction commits that it still has the locks around it and those that it keeps. Register
 * the check after the transaction's body has ended. It then follows the application's callbacks, because unordered
 * callbacks run in the order of registration. A listener would run later still, but has no Reactor context.
 *
 * <p>Its error must not be a {@code TransactionException}, after which Spring would skip the rollback.
 */
public record CommitCheck(Mono<Void> check) implements TransactionSynchronization {

    /**
     * Moves the check of the kept locks to the end instead of adding another, because many calls may join a
     * transaction.
     */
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
     * Wraps the body of a transaction that has no lock around it. A {@code Flow} stays as it is, because a conversion
     * would change its demand.
     *
     * @param outermost the result of {@link #isOutsideTransactions} for the caller. If it is true, a cancel ends all
     *     transactions in the body's context.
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
