package io.redislock.spring.boot.internal.transaction.context;

import io.redislock.reactor.internal.work.WorkTracker;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArraySet;
import org.jspecify.annotations.Nullable;
import org.springframework.core.Ordered;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionContextManager;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Mono;

/**
 * Makes a transaction wait for its finishing work even if no {@code GuardedTransaction} has put a tracker into the
 * Reactor context: one that began outside any lock, or in an operator that is no bean. A transaction has at most one
 * such callback.
 */
public final class FinishingWorkSynchronization implements TransactionSynchronization, Ordered {

    private final WorkTracker tracker = new WorkTracker();
    /** During a {@link TransactionLoan}, the borrower may try to commit while the lender rolls back. */
    private final Set<TransactionContext> committing = new CopyOnWriteArraySet<>();

    private FinishingWorkSynchronization() {
    }

    /** Returns whether finishing work runs in the transaction, but not in the part that {@code inner} tracks. */
    public static boolean hasWorkOutside(@Nullable Set<TransactionSynchronization> callbacks, WorkTracker inner) {
        FinishingWorkSynchronization found = find(callbacks);
        return found != null && found.tracker.hasFinishingWorkOutside(inner);
    }

    /** Waits as Spring is going to before it rolls back the transaction with these callbacks. */
    public static Mono<Void> awaitBeforeRollback(Set<TransactionSynchronization> callbacks) {
        FinishingWorkSynchronization found = find(callbacks);
        return found == null ? Mono.empty() : found.tracker.awaitBeforeRollback();
    }

    static @Nullable FinishingWorkSynchronization find(@Nullable Set<TransactionSynchronization> callbacks) {
        return TransactionState.findCallback(callbacks, FinishingWorkSynchronization.class);
    }

    public static WorkTracker findOrAddTracker(Set<TransactionSynchronization> callbacks) {
        synchronized (callbacks) { // parallel branches share the set
            FinishingWorkSynchronization found = find(callbacks);
            if (found != null) {
                return found.tracker;
            }
            FinishingWorkSynchronization added = new FinishingWorkSynchronization();
            callbacks.add(added);
            return added.tracker;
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
        return TransactionContextManager.currentContext().doOnNext(committing::add).then(tracker.awaitBeforeCommit());
    }

    /** Spring calls this before a commit too. */
    @Override
    public Mono<Void> beforeCompletion() {
        return TransactionContextManager.currentContext()
                .flatMap(context -> committing.contains(context) ? Mono.empty() : tracker.awaitBeforeRollback());
    }
}
