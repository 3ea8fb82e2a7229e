package io.redislock.spring.boot.internal.transaction;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.advice.ContextAndCancellationBridge;
import io.redislock.spring.boot.internal.coroutine.RunningCoroutines;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionContextManager;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Warns when a lock is acquired inside a transaction, because the lock is then released before the commit. Each
 * combination of transactional method and lock name is reported once.
 */
public final class LockInsideTransactionWarnings {

    private static final AsyncLogger LOG = AsyncLogger.of(ReactiveRedisLocks.class);

    /**
     * The maximum number of warnings. It bounds the memory used and the size of the log if an application generates
     * lock names or transaction names dynamically.
     */
    private static final int MAX_WARNINGS = 1000;

    /**
     * The keys to remove from a Reactor context to detach work from its caller's transaction. Spring's key for
     * suspended transactions is not public. To obtain it, this code lets Spring add its entry to an empty context.
     */
    private static final List<Object> CALLER_CONTEXT_KEYS = Stream.concat(
            TransactionContextManager.getOrCreateContextHolder().apply(Context.empty()).stream().map(Map.Entry::getKey),
            Stream.of(TransactionContext.class, GuardedTransaction.class, RunningCoroutines.class,
                    ContextAndCancellationBridge.class))
            .toList();

    private final Set<List<String>> reported = ConcurrentHashMap.newKeySet();
    private final String keyPrefix;

    public LockInsideTransactionWarnings(String keyPrefix) {
        this.keyPrefix = keyPrefix;
    }

    /**
     * Returns the caller's Reactor context without its transaction, for work that can outlast the caller, such as a
     * {@code singleFlight} computation. That work then neither joins the caller's transaction nor delays its rollback.
     */
    public static Context withoutCallerTransaction(Context caller) {
        Context outside = caller.put(LockInsideTransactionWarnings.class, true);
        for (Object key : CALLER_CONTEXT_KEYS) {
            outside = outside.delete(key);
        }
        return outside;
    }

    /**
     * Logs a warning if the lock is being acquired inside a transaction. This method must be called on the subscribing
     * thread, because a JDBC or JPA transaction is bound to that thread.
     */
    public void warnIfInsideTransaction(ContextView context, String key, LockOptions options) {
        String reactive = reactiveTransactionName(context);
        String transactionName = reactive != null || isDetachedFromCallerTransaction(context) ? reactive
                : threadBoundTransactionName();
        if (transactionName != null && !isHeldByEnclosingWork(context, key)
                && tryRecordWarning(transactionName, options.name())) {
            LOG.warnSynchronouslyIfAllowed("The lock " + WireText.shown(key) + " is acquired inside the transaction of "
                    + transactionName
                    + ", which commits after the lock is released, so the next holder may read stale data. "
                    + (reactive != null && options.isFinishOnCancel() ? "After a cancel, the work outlives the "
                            + "rollback, and its later writes are committed alone. " : "")
                    + (reactive != null ? "Acquire the lock first and begin the transaction inside it."
                            : "Work that is passed to the lock runs on another thread, outside this JDBC or JPA "
                            + "transaction, so its writes survive a rollback. Acquire the lock first, outside any "
                            + "transaction: withLockCallable(key, lock -> bean.transactionalMethod())."));
        }
    }

    /**
     * Wraps the cache lookup of a {@code singleFlight} call, so that a cache miss inside a transaction logs a warning.
     * The transaction keeps its database connection while it waits for the computation, which can exhaust the pool.
     * This method must be called on the subscribing thread, because a JDBC or JPA transaction is bound to that thread.
     */
    public <T> Mono<T> warnOnCacheMissInsideTransaction(ContextView context, String key, Mono<T> lookup) {
        String reactive = reactiveTransactionName(context);
        String transactionName = reactive != null ? reactive : threadBoundTransactionName();
        return transactionName == null ? lookup : lookup.switchIfEmpty(Mono.fromRunnable(() -> {
            if (tryRecordWarning(transactionName, "")) {
                LOG.warn("singleFlight for " + WireText.shown(key) + " has missed inside the transaction of "
                        + transactionName
                        + ", which keeps its database connection while it waits. The computation needs another one, "
                        + "so a few such callers can exhaust the pool. Read the cache before the transaction begins.");
            }
        }));
    }

    /**
     * Returns whether the lock is for work that takes no part in the caller's transaction, such as a
     * {@code singleFlight} computation. A JDBC or JPA transaction on the current thread is then no reason to warn.
     */
    private static boolean isDetachedFromCallerTransaction(ContextView context) {
        // A singleFlight computation runs outside its caller's transaction, so its lock needs no warning about being
        // acquired inside a transaction. A marker in the Reactor context identifies that lock. However, the computation
        // may begin its own transaction and acquire another lock there. This inner lock needs the warning, but it
        // inherits the marker. So ignore the marker if the code already runs under a lock, which a WorkScope in the
        // context shows.
        return context.hasKey(LockInsideTransactionWarnings.class) && WorkScope.current(context) == null;
    }

    private static @Nullable String reactiveTransactionName(ContextView context) {
        TransactionContext reactive = context.getOrDefault(TransactionContext.class, null);
        return reactive == null || !reactive.isActualTransactionActive() ? null
                : Objects.requireNonNullElse(reactive.getCurrentTransactionName(), "a TransactionalOperator");
    }

    /**
     * Returns the name of the transaction that is bound to the current thread, or null if there is none. Spring's
     * {@code isActualTransactionActive()} is not enough to tell, because it is still true in the listeners that run
     * after a transaction has ended. {@code isSynchronizationActive()} is false there, so it is checked too.
     */
    private static @Nullable String threadBoundTransactionName() {
        return TransactionSynchronizationManager.isActualTransactionActive()
                && TransactionSynchronizationManager.isSynchronizationActive() ? Objects.requireNonNullElse(
                        TransactionSynchronizationManager.getCurrentTransactionName(), "a TransactionTemplate") : null;
    }

    private boolean tryRecordWarning(String transactionName, String lockName) {
        return reported.size() < MAX_WARNINGS && reported.add(List.of(transactionName, lockName));
    }

    /**
     * Returns whether the caller runs inside code that already holds the lock on this key. Such a caller needs no
     * warning about acquiring a lock inside a transaction. The reason depends on the kind of acquisition:
     * <ul>
     * <li>A reentrant acquisition only reuses the outer lock. If the outer lock was acquired inside a transaction, the
     *     warning was logged then.
     * <li>A non-reentrant acquisition gets a different warning, which says that the caller already holds the lock.
     * </ul>
     */
    private boolean isHeldByEnclosingWork(ContextView context, String key) {
        WorkScope enclosing = CallContext.of(context).enclosingRunningScope();
        return enclosing != null && !enclosing.findGrantsForKey(LockKey.of(keyPrefix, key)).isEmpty();
    }
}
