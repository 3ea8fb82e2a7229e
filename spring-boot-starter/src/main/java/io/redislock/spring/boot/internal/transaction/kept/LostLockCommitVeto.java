package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.LockLostException;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.CommitRule;
import io.redislock.reactor.internal.work.CoroutineThreadMarker;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.LockProtectingWork;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.WeakHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.TransactionSynchronization;
import reactor.util.context.Context;

/**
 * Rolls a blocking transaction back if it has lost a lock. That covers the locks that it keeps, and those of the
 * blocking function or coroutine in which it began. Interrupting the thread is not enough: JDBC ignores it, and Spring
 * commits after an {@code InterruptedException}, which is checked. A read-only transaction needs no lock.
 *
 * <p>This is a listener, because a listener runs after all of the application's {@code beforeCommit} callbacks, which
 * may be slow. It is an enum, because transaction managers are serializable.
 */
enum LostLockCommitVeto implements TransactionExecutionListener, TransactionSynchronization {

    INSTANCE;

    /** The keys are weak, because a transaction may fail to begin, or never be ended. */
    private static final Map<TransactionExecution, List<LockProtectingWork>> LOCKS =
            Collections.synchronizedMap(new WeakHashMap<>());

    @Override
    public void beforeBegin(TransactionExecution transaction) {
        BlockingTransactionLocks.endUnreported();
        EnclosingLocks ofFunction = CallContext.of(Context.empty()).inheritedOrThreadScope();
        EnclosingLocks ofCoroutine = CoroutineThreadMarker.scopeOfCurrentThread();
        if ((ofFunction != null || ofCoroutine != null) && transaction.isNewTransaction()
                && !transaction.isReadOnly()) {
            LOCKS.put(transaction, CommitRule.heldAtBegin(Stream.of(ofFunction, ofCoroutine).filter(Objects::nonNull)
                    .flatMap(scope -> scope.ownAndEnclosingLocks().stream())));
        }
    }

    @Override
    public void beforeCommit(TransactionExecution transaction) {
        if (transaction.isNewTransaction()) {
            throwIfVetoed(Objects.requireNonNullElse(LOCKS.remove(transaction), List.of()));
            throwIfVetoed(BlockingTransactionLocks.keptLocks());
        }
    }

    /** The fallback for a transaction manager that is not a bean, and so lacks this listener. */
    @Override
    public void beforeCommit(boolean readOnly) {
        throwIfVetoed(BlockingTransactionLocks.keptLocks());
    }

    private static void throwIfVetoed(List<LockProtectingWork> required) {
        LockLostException veto = CommitRule.findVeto(required);
        if (veto != null) {
            throw veto;
        }
    }

    @Override
    public void afterRollback(TransactionExecution transaction, @Nullable Throwable failure) {
        LOCKS.remove(transaction);
    }
}
