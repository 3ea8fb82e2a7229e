package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.reactor.internal.work.WorkTracker;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.core.Ordered;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Makes a transaction wait for its finishing work even if no {@link GuardedTransaction} has put a tracker into the
 * Reactor context: one that began outside any lock, or in a {@code TransactionalOperator}. A transaction has at most
 * one such callback.
 */
public final class FinishingWorkSynchronization implements TransactionSynchronization, Ordered {

    private final WorkTracker tracker = new WorkTracker();
    private volatile boolean commits;

    private FinishingWorkSynchronization() {
    }

    /**
     * Call this when the lock is requested. Later, the current transaction may be one that the work has begun itself,
     * and which must not wait for that work.
     */
    public static void trackUpcomingWork(ContextView acquisition) {
        TransactionContext transaction = acquisition.getOrDefault(TransactionContext.class, null);
        WorkScope work = CallContext.of(acquisition).acquiringScope();
        if (transaction == null || work == null) {
            return;
        }
        // Work can still use a suspended transaction's connection, if the inner one belongs to another manager.
        List<Set<TransactionSynchronization>> enclosing = GuardedTransaction.findCallbacksOfCallers(acquisition);
        Set<TransactionSynchronization> current = transaction.getSynchronizations();
        if (current != null && transaction.isActualTransactionActive()) {
            enclosing.add(current);
        }
        work.setTransactionTrackers(enclosing.stream().map(callbacks -> findOrAdd(callbacks).tracker).toList());
    }

    /** Returns whether finishing work runs in the transaction, but not in the part that {@code inner} tracks. */
    static boolean hasWorkOutside(@Nullable Set<TransactionSynchronization> callbacks, WorkTracker inner) {
        FinishingWorkSynchronization found = callbacks == null ? null : find(callbacks);
        return found != null && found.tracker.hasFinishingWorkOutside(inner);
    }

    static @Nullable FinishingWorkSynchronization find(Set<TransactionSynchronization> callbacks) {
        return (FinishingWorkSynchronization) TransactionState.readUnguarded(() ->
                callbacks.stream().filter(FinishingWorkSynchronization.class::isInstance).findFirst()).orElse(null);
    }

    private static FinishingWorkSynchronization findOrAdd(Set<TransactionSynchronization> callbacks) {
        synchronized (callbacks) { // parallel branches share the set
            FinishingWorkSynchronization found = find(callbacks);
            if (found != null) {
                return found;
            }
            FinishingWorkSynchronization added = new FinishingWorkSynchronization();
            callbacks.add(added);
            return added;
        }
    }

    /** Other callbacks may release a connection that the work still uses. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    /** An error here must not be a {@code TransactionException}, after which Spring would skip the rollback. */
    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        commits = true;
        return tracker.awaitBeforeCommit();
    }

    /** Spring calls this before a commit too. */
    @Override
    public Mono<Void> beforeCompletion() {
        return commits ? Mono.empty() : tracker.awaitBeforeRollback();
    }
}
