package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.List;
import java.util.Set;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.util.context.ContextView;

/** Finds the transactions that must wait for finishing work, and gives each a {@link FinishingWorkSynchronization}. */
public final class EnclosingTransactions {

    private EnclosingTransactions() {
    }

    /**
     * Call this when the lock is requested. Later, the current transaction may be one that the work has begun itself,
     * and which must not wait for that work.
     */
    public static void trackUpcomingWork(ContextView acquisition) {
        if (!TransactionAdvisors.SPRING_TX_PRESENT) {
            return;
        }
        TransactionContext transaction = acquisition.getOrDefault(TransactionContext.class, null);
        WorkScope work = CallContext.of(acquisition).acquiringScope();
        if (transaction == null || work == null) {
            return;
        }
        // Work can still use a suspended transaction's connection, if the inner one belongs to another manager.
        List<Set<TransactionSynchronization>> enclosing = GuardedTransaction.findCallbacksOfCallers(acquisition);
        Set<TransactionSynchronization> current = transaction.getSynchronizations();
        // A stream does not wait for its consumer, so the work can outlast a loan.
        List.copyOf(enclosing).forEach(callers -> enclosing.addAll(TransactionLoan.findCallbacksBehind(callers)));
        enclosing.addAll(TransactionLoan.findCallbacksBehind(current));
        if (current != null && transaction.isActualTransactionActive()) {
            enclosing.add(current);
        }
        work.setTransactionTrackers(enclosing.stream().map(FinishingWorkSynchronization::findOrAddTracker).toList());
    }
}
