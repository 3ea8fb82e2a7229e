package io.redislock.spring.boot.internal.transaction;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.kept.AcquisitionInOwners;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.kept.TransactionFinder;
import io.redislock.reactor.internal.kept.TransactionFinder.Owners;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.spring.boot.internal.transaction.context.FinishingWorkSynchronization;
import io.redislock.spring.boot.internal.transaction.context.TransactionLoan;
import io.redislock.spring.boot.internal.transaction.kept.BlockingTransactionLocks;
import io.redislock.spring.boot.internal.transaction.kept.ReactiveTransactionLocks;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.util.context.ContextView;

/** Finds the caller's reactive or blocking transactions. */
public final class SpringTransactionFinder implements TransactionFinder {

    private final LockInsideTransactionWarnings warnings = new LockInsideTransactionWarnings();

    private SpringTransactionFinder() {
    }

    public static void install() {
        AcquisitionInOwners.setTransactionFinder(new SpringTransactionFinder());
    }

    /**
     * Makes the enclosing transactions wait for finishing work. Later, the current transaction may be one that the work
     * has begun itself, and which must not wait for that work.
     */
    @Override
    public void beforeAcquisition(ContextView context, LockOptions options) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        CallContext call = CallContext.of(context);
        if (transaction == null || !options.isFinishOnCancel() || call.acquiringScope() == null) {
            return;
        }
        // Work can still use a suspended transaction's connection, if the inner one belongs to another manager.
        List<Set<TransactionSynchronization>> enclosing = GuardedTransaction.findCallbacksOfCallers(context);
        Set<TransactionSynchronization> current = transaction.getSynchronizations();
        // A stream does not wait for its consumer, so the work can outlast a loan.
        List.copyOf(enclosing).forEach(callers -> enclosing.addAll(TransactionLoan.findCallbacksBehind(callers)));
        enclosing.addAll(TransactionLoan.findCallbacksBehind(current));
        if (current != null && transaction.isActualTransactionActive()) {
            enclosing.add(current);
        }
        call.setTransactionTrackers(enclosing.stream().map(FinishingWorkSynchronization::findOrAddTracker).toList());
    }

    @Override
    public boolean keepsLease(ContextView context, @Nullable Object subscriber) {
        return ReactiveTransactionLocks.keepsLease(context) || BlockingTransactionLocks.keepsLease(context, subscriber);
    }

    @Override
    public Owners findAround(ContextView context, Object subscriber, String key, LockOptions options) {
        Owners reactive = ReactiveTransactionLocks.find(context, key);
        if (!reactive.all().isEmpty() || LockInsideTransactionWarnings.isDetachedWork(context)) {
            return reactive;
        }
        warnings.warnIfOutsideBlockingTransaction(context, key, options);
        return BlockingTransactionLocks.find(context, subscriber, key);
    }

    @Override
    public @Nullable LeaseOwner findAroundRelease(ContextView context) {
        LeaseOwner reactive = ReactiveTransactionLocks.findKeeping(context);
        return reactive == null ? BlockingTransactionLocks.findKeeping() : reactive;
    }
}
