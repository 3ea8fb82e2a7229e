package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.kept.Awaiter;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.kept.TransactionFinder.Owners;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.CoroutineThreadMarker;
import io.redislock.reactor.internal.work.LockProtectingWork;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.ResourceHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.Disposable;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/**
 * Ends the {@link LeaseOwner} of a blocking transaction. It runs before the other {@code afterCommit} callbacks,
 * because they may lock the same key.
 *
 * <p>The lock of a pipeline is not kept. Its work runs on another thread, and so is no part of the transaction. It may
 * join a kept lease only if the transaction is known to wait for it.
 *
 * <p>After a checked exception in a commit or a rollback, Spring drops the callbacks without reporting the end. The
 * transaction's thread detects this the next time it calls this class. Until then, a timer checks whether the
 * transaction manager has released the connection, or the thread has died.
 */
public final class BlockingTransactionLocks implements TransactionSynchronization, PriorityOrdered {

    /**
     * The head of a linked list of this thread's instances, because Spring hides a suspended transaction's callbacks.
     */
    private static final ThreadLocal<@Nullable BlockingTransactionLocks> INNERMOST = new ThreadLocal<>();
    /**
     * Finds the transaction for an acquisition that has left the transaction's thread, as each key after the first
     * does. A call for several keys is identified by its scope, and a chain of bare handles by the subscriber of its
     * {@code block()}. The chain's later handles may join a kept lease, but their own leases are not kept. A pipeline's
     * later work may not even join, because it could wait for rows that the transaction has locked. The map's keys are
     * weak, because the subscriber of a {@code block()} retains its result.
     */
    private static final Map<Object, Owners> BY_CALLER = Collections.synchronizedMap(new WeakHashMap<>());
    /**
     * How many open transactions have an entry in {@link #BY_CALLER}. While this is zero, lookups skip that map's
     * monitor.
     */
    private static final AtomicInteger WITH_CALLERS = new AtomicInteger();
    private static final int CALLBACKS_PER_SKIPPED_LOOK = 32;

    private final LeaseOwner owner;
    private final @Nullable BlockingTransactionLocks outer;
    private final AtomicBoolean hasCallers = new AtomicBoolean();
    private final BooleanSupplier isOver;
    private final Disposable timer;
    private volatile boolean endUnreported;
    private boolean suspended;
    private int looksToSkip;

    private BlockingTransactionLocks(@Nullable BlockingTransactionLocks outer) {
        Collection<Object> resources = TransactionSynchronizationManager.getResourceMap().values();
        Thread thread = Thread.currentThread();
        this.isOver = Resources.newEndCheck(resources);
        this.outer = outer;
        this.owner = Resources.newOwner(resources);
        this.timer = Resources.moment().repeat().any(tick -> !thread.isAlive() || isOver.getAsBoolean())
                .subscribe(over -> abandon());
        owner.allowFor(CoroutineThreadMarker.scopeOfCurrentThread());
    }

    public static boolean keepsLease(ContextView context, @Nullable Object subscriber) {
        BlockingTransactionLocks innermost = INNERMOST.get();
        Owners known = innermost != null || subscriber == null || WITH_CALLERS.get() == 0 ? null
                : BY_CALLER.get(new Awaiter(context, subscriber).identity());
        for (LeaseOwner around : known == null ? ownersFrom(innermost) : known.all()) {
            if (around.keepsLease()) {
                return subscriber == null || !new Awaiter(context, subscriber).isJob();
            }
        }
        return false;
    }

    public static Owners find(ContextView context, Object subscriber, String key) {
        boolean pipeline = CallContext.isForPipeline(context);
        boolean keeps = !pipeline && canWrite();
        BlockingTransactionLocks innermost = findInnermost();
        if (!keeps && innermost == null && WITH_CALLERS.get() == 0) {
            return Owners.NONE;
        }
        Awaiter awaiter = new Awaiter(context, subscriber);
        if (awaiter.isJob()) {
            return new Owners(ownersFrom(innermost), false, false);
        }
        Object caller = awaiter.identity();
        Owners known = WITH_CALLERS.get() == 0 ? null : BY_CALLER.get(caller);
        if (known != null && (!keeps || known.firstKeeps())) {
            return known;
        }
        if (keeps) {
            refuseSnapshot(TransactionSynchronizationManager.getCurrentTransactionIsolationLevel(), key);
            innermost = addUnlessCurrent(innermost);
        }
        if (innermost == null) {
            return Owners.NONE;
        }
        boolean hasScope = CallContext.of(context).acquiringScope() != null;
        Awaiter.ThreadWait wait = awaiter.findWaitOfThread();
        Owners found = new Owners(ownersFrom(innermost), keeps, wait != Awaiter.ThreadWait.NOTHING);
        if (hasScope && !CallingThread.awaits(context)) {
            innermost.remember(caller, found);
        } else if (!pipeline && wait == Awaiter.ThreadWait.WHOLE_CHAIN) {
            innermost.remember(caller, new Owners(found.all(), false, true));
        }
        return found;
    }

    private void remember(@Nullable Object caller, Owners owners) {
        if (!owner.hasEnded() && hasCallers.compareAndSet(false, true)) {
            WITH_CALLERS.incrementAndGet();
        }
        BY_CALLER.put(caller, owners);
    }

    private static List<LeaseOwner> ownersFrom(@Nullable BlockingTransactionLocks innermost) {
        if (innermost == null) {
            return List.of();
        }
        List<LeaseOwner> owners = new ArrayList<>(1);
        for (BlockingTransactionLocks open = innermost; open != null; open = open.outer) {
            owners.add(open.owner);
        }
        return owners;
    }

    /**
     * A {@code REPEATABLE_READ} snapshot may predate the lock, and miss the previous holder's writes.
     * {@code SERIALIZABLE} is allowed, because the database then reports the conflict, provided that all writers use
     * it.
     */
    static void refuseSnapshot(@Nullable Integer isolation, String key) {
        if (isolation != null && isolation == TransactionDefinition.ISOLATION_REPEATABLE_READ) {
            throw new IllegalStateException("The lock " + WireText.shown(key) + " cannot be acquired inside a "
                    + "REPEATABLE_READ transaction, which may not see what the previous holder has written. Acquire "
                    + "the lock first, and begin the transaction inside it");
        }
    }

    public static @Nullable LeaseOwner findKeeping() {
        return canWrite() && !isAfterCommit() ? addUnlessCurrent(findInnermost()).owner : null;
    }

    /**
     * Spring still reports a transaction as active in its {@code afterCommit} callbacks. Only the innermost frame of
     * spring-tx is checked, because a callback may have begun a new transaction.
     */
    private static boolean isAfterCommit() {
        return StackWalker.getInstance().walk(frames -> frames
                .filter(frame -> frame.getClassName().startsWith("org.springframework.transaction.")).limit(1)
                .anyMatch(frame -> frame.getMethodName().equals("invokeAfterCommit")));
    }

    /** Returns the locks that this thread's current transaction keeps. */
    static List<LockProtectingWork> keptLocks() {
        BlockingTransactionLocks innermost = findInnermost();
        return innermost == null || innermost.suspended ? List.of() : innermost.owner.locks();
    }

    /** Frees the keys of this thread's transactions whose end was not reported. */
    public static void endUnreported() {
        for (BlockingTransactionLocks open = INNERMOST.get(); open != null; open = open.outer) {
            open.looksToSkip = 0;
        }
        findInnermost();
    }

    private static @Nullable BlockingTransactionLocks findInnermost() {
        BlockingTransactionLocks innermost = INNERMOST.get();
        while (innermost != null && (innermost.suspended ? innermost.endUnreported : !innermost.isRegistered())) {
            innermost.abandon();
            innermost = innermost.outer;
            INNERMOST.set(innermost);
        }
        return innermost;
    }

    /**
     * {@code getSynchronizations()} sorts on every call, which is slow in a bulk import. With many callbacks, most
     * calls therefore only check that the connection is still in a transaction. They also register this callback again,
     * in case a later transaction has reused the connection.
     */
    private boolean isRegistered() {
        if (!TransactionSynchronizationManager.isSynchronizationActive()) {
            return false;
        } else if (looksToSkip-- > 0 && !owner.hasEnded() && !isOver.getAsBoolean()) {
            register();
            return true;
        }
        List<TransactionSynchronization> callbacks = TransactionSynchronizationManager.getSynchronizations();
        looksToSkip = callbacks.size() / CALLBACKS_PER_SKIPPED_LOOK;
        return callbacks.contains(this);
    }

    private void register() {
        TransactionSynchronizationManager.registerSynchronization(this);
        TransactionSynchronizationManager.registerSynchronization(LostLockCommitVeto.INSTANCE);
    }

    private static BlockingTransactionLocks addUnlessCurrent(@Nullable BlockingTransactionLocks innermost) {
        if (innermost != null && !innermost.suspended) {
            return innermost;
        }
        BlockingTransactionLocks added = new BlockingTransactionLocks(innermost);
        added.register();
        INNERMOST.set(added);
        return added;
    }

    private void abandon() {
        endUnreported = true;
        end(() -> { });
    }

    private void end(Runnable onReleased) {
        CallingThread.reserveDuring(() -> owner.end().onErrorComplete().contextWrite(CallingThread::markAsAwaited)
                .subscribe(null, null, onReleased));
        if (hasCallers.getAndSet(false)) {
            WITH_CALLERS.decrementAndGet();
        }
        timer.dispose();
    }

    /** {@code isActualTransactionActive()} is still true in the listeners that run after a transaction has ended. */
    public static boolean canWrite() {
        return TransactionSynchronizationManager.isActualTransactionActive()
                && TransactionSynchronizationManager.isSynchronizationActive()
                && !TransactionSynchronizationManager.isCurrentTransactionReadOnly() && !isResourceless();
    }

    /**
     * Detects Spring Batch's {@code ResourcelessTransactionManager}. A JDBC or JPA resource may be bound under it too,
     * but commits on its own.
     */
    private static boolean isResourceless() {
        Map<Object, Object> resources = TransactionSynchronizationManager.getResourceMap();
        return resources.keySet().stream()
                .anyMatch(key -> key.getClass().getSimpleName().equals("ResourcelessTransactionManager"))
                && resources.values().stream().filter(ResourceHolder.class::isInstance)
                        .map(Resources::isInTransaction).allMatch(Boolean.FALSE::equals);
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
        endUnreported();
        suspended = false;
    }

    @Override
    public void beforeCommit(boolean readOnly) {
        if (endUnreported) {
            throw Resources.endedEarly();
        }
    }

    /**
     * Waits on a semaphore, because a common-pool thread that waits on a future may run other tasks inside this
     * transaction.
     */
    @Override
    public void afterCommit() {
        Semaphore released = new Semaphore(0);
        end(released::release);
        if (!Schedulers.isInNonBlockingThread()) {
            released.acquireUninterruptibly();
        }
    }

    @Override
    public void afterCompletion(int status) {
        if (INNERMOST.get() == this) {
            INNERMOST.set(outer);
        }
        afterCommit();
    }
}
