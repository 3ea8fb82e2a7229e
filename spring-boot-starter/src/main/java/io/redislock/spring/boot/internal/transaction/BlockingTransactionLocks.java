package io.redislock.spring.boot.internal.transaction;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;

import io.redislock.reactor.internal.composed.TransactionFinder.Enclosing;
import io.redislock.reactor.internal.composed.TransactionLocks;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import org.jspecify.annotations.Nullable;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/**
 * Releases the {@link TransactionLocks} of a blocking transaction at its end, before any listener can lock the same
 * key.
 *
 * <p>The lock of a pipeline is not kept. Its work runs on another thread, and so is no part of the transaction. Nor
 * could the pipeline's next call for that key see the transaction, for which it would then wait.
 */
final class BlockingTransactionLocks implements TransactionSynchronization, PriorityOrdered {

    /** Spring hides the callbacks of a suspended transaction, so these form a chain of their own. */
    private static final ThreadLocal<@Nullable BlockingTransactionLocks> INNERMOST = new ThreadLocal<>();
    /** A coroutine's call for several keys requests only the first one on the transaction's thread. */
    private static final Map<WorkScope, Enclosing> OF_MULTI_KEY_CALLS =
            Collections.synchronizedMap(new WeakHashMap<>());

    private final TransactionLocks locks = new TransactionLocks();
    private final @Nullable BlockingTransactionLocks outer;
    private boolean suspended;

    private BlockingTransactionLocks(@Nullable BlockingTransactionLocks outer) {
        this.outer = outer;
    }

    static @Nullable Enclosing find(ContextView context, String key) {
        CallContext call = CallContext.of(context);
        WorkScope multiKeyCall = call.multiKeyCallbacks() == null ? null : call.acquiringScope();
        if (multiKeyCall != null && call.hasAdmissionPriority() && !CallingThread.awaits(context)) {
            Enclosing ofFirstKey = OF_MULTI_KEY_CALLS.get(multiKeyCall);
            if (ofFirstKey != null) {
                return ofFirstKey;
            }
        }
        Enclosing found = findOnThisThread(context, key);
        if (multiKeyCall != null && found != null) {
            OF_MULTI_KEY_CALLS.put(multiKeyCall, found);
        }
        return found;
    }

    private static @Nullable Enclosing findOnThisThread(ContextView context, String key) {
        BlockingTransactionLocks innermost = INNERMOST.get();
        if (!isWritable() || CallContext.isForPipeline(context)) {
            return innermost == null ? null : new Enclosing(null, chainFrom(innermost));
        }
        SnapshotIsolation.refuse(TransactionSynchronizationManager.getCurrentTransactionIsolationLevel(), key);
        if (innermost == null || innermost.suspended || innermost.locks.hasEnded()) {
            innermost = new BlockingTransactionLocks(innermost);
            TransactionSynchronizationManager.registerSynchronization(innermost);
            TransactionSynchronizationManager.registerSynchronization(new LossCheck(innermost.locks));
            INNERMOST.set(innermost);
        }
        return new Enclosing(innermost.locks, chainFrom(innermost.outer));
    }

    /** {@code isActualTransactionActive()} is still true in the listeners that run after a transaction has ended. */
    static boolean isWritable() {
        return TransactionSynchronizationManager.isActualTransactionActive()
                && TransactionSynchronizationManager.isSynchronizationActive()
                && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
    }

    private static List<TransactionLocks> chainFrom(@Nullable BlockingTransactionLocks innermost) {
        List<TransactionLocks> chain = new ArrayList<>();
        for (BlockingTransactionLocks next = innermost; next != null; next = next.outer) {
            chain.add(next.locks);
        }
        return chain;
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public void suspend() {
        suspended = true;
    }

    @Override
    public void resume() {
        suspended = false;
    }

    @Override
    public void afterCompletion(int status) {
        if (INNERMOST.get() == this) {
            INNERMOST.set(outer);
        }
        CompletableFuture<?> released = locks.end().contextWrite(CallingThread::markAsAwaited).toFuture();
        if (!Schedulers.isInNonBlockingThread()) {
            released.join();
        }
    }

    /** It has no order, so that it follows the callbacks that have one. */
    private record LossCheck(TransactionLocks locks) implements TransactionSynchronization {

        @Override
        public void beforeCommit(boolean readOnly) {
            locks.findLoss().ifPresent(loss -> {
                throw loss;
            });
        }
    }
}
