package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.kept.TransactionFinder.Owners;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.CallerLookup;
import io.redislock.reactor.internal.work.LockProtectingWork;
import io.redislock.reactor.internal.work.WorkScope;
import java.lang.StackWalker.StackFrame;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.ResourceHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/**
 * Ends the {@link LeaseOwner} of a blocking transaction, before any callback after the commit can lock the same key.
 *
 * <p>The lock of a pipeline is not kept. Its work runs on another thread, and so is no part of the transaction.
 */
public final class BlockingTransactionLocks implements TransactionSynchronization, PriorityOrdered {

    private static final List<String> OPERATOR_PACKAGES =
            List.of("reactor.core.", "io.redislock.reactor.", "io.redislock.spring.boot.internal.");
    private static final Set<String> METHODS_OF_HOOKS =
            Set.of("subscribe", "onSubscribe", "request", "onNext", "onComplete");
    /** Spring hides the callbacks of a suspended transaction, so these form a chain of their own. */
    private static final ThreadLocal<@Nullable BlockingTransactionLocks> INNERMOST = new ThreadLocal<>();
    /**
     * A call for several keys and a chain of bare handles acquire only their first key on the transaction's thread.
     * They are known by their scope, and by the subscriber of their {@code block()}. The chain's later handles may only
     * join a lease. A pipeline's later work may not, because it could wait for the transaction's rows.
     */
    private static final Map<Object, Owners> BY_CALLER = new ConcurrentHashMap<>();

    private final LeaseOwner owner = new LeaseOwner(null);
    private final @Nullable BlockingTransactionLocks outer;
    private final List<Object> callers = new ArrayList<>();
    private boolean suspended;

    private BlockingTransactionLocks(@Nullable BlockingTransactionLocks outer) {
        this.outer = outer;
    }

    public static Owners find(ContextView context, Object subscriber, String key) {
        boolean keeps = canWrite() && !CallContext.isForPipeline(context);
        if (!keeps && INNERMOST.get() == null && BY_CALLER.isEmpty()) {
            return Owners.NONE;
        }
        Object last = CallerLookup.findLast(context, subscriber);
        WorkScope call = CallContext.of(context).acquiringScope();
        boolean bare = call == null && !CallContext.isForPipeline(context);
        Object caller = bare ? last : call;
        Owners known = CallerLookup.isJob(last) ? Owners.NONE : caller == null ? null : BY_CALLER.get(caller);
        if (known != null && (!keeps || known.firstKeeps() || known == Owners.NONE)) {
            return known;
        }
        if (keeps) {
            refuseSnapshot(TransactionSynchronizationManager.getCurrentTransactionIsolationLevel(), key);
        }
        BlockingTransactionLocks innermost = keeps ? findOrAdd() : INNERMOST.get();
        Owners found = new Owners(Stream.iterate(innermost, Objects::nonNull, inner -> inner.outer)
                .map(transaction -> transaction.owner).toList(), keeps);
        if (innermost != null && caller != null && !CallingThread.awaits(context) && (!bare || isBlockingOn(last))) {
            innermost.callers.add(caller);
            BY_CALLER.put(caller, bare ? new Owners(found.all(), false) : found);
        }
        return found;
    }

    /**
     * A shared pipeline has another last subscriber, and outlasts the block. One behind a sink or the application's
     * code may be another thread's.
     */
    private static boolean isBlockingOn(Object last) {
        return last.getClass().getName().startsWith("reactor.core.publisher.Blocking")
                && StackWalker.getInstance().walk(frames -> frames
                        .filter(frame -> isBlock(frame) || !isOfOperator(frame)).limit(1)
                        .anyMatch(BlockingTransactionLocks::isBlock));
    }

    private static boolean isBlock(StackFrame frame) {
        return frame.getClassName().startsWith("reactor.core.publisher.") && frame.getMethodName().startsWith("block");
    }

    private static boolean isOfOperator(StackFrame frame) {
        String type = frame.getClassName();
        return !type.contains("Sink") && (OPERATOR_PACKAGES.stream().anyMatch(type::startsWith)
                || METHODS_OF_HOOKS.contains(frame.getMethodName()));
    }

    /** The snapshot may be older than the lock. {@code SERIALIZABLE} fails instead, if all writers use it. */
    static void refuseSnapshot(@Nullable Integer isolation, String key) {
        if (isolation != null && isolation == TransactionDefinition.ISOLATION_REPEATABLE_READ) {
            throw new IllegalStateException("The lock " + WireText.shown(key) + " cannot be acquired inside a "
                    + "REPEATABLE_READ transaction, which may not see what the previous holder has written. Acquire "
                    + "the lock first, and begin the transaction inside it");
        }
    }

    public static @Nullable LeaseOwner findKeeping() {
        return canWrite() && !isAfterCommit() ? findOrAdd().owner : null;
    }

    /** Spring shows a transaction as active in these callbacks. One that they begin has a frame of its own. */
    private static boolean isAfterCommit() {
        return StackWalker.getInstance().walk(frames -> frames
                .filter(frame -> frame.getClassName().startsWith("org.springframework.transaction.")).limit(1)
                .anyMatch(frame -> frame.getMethodName().equals("invokeAfterCommit")));
    }

    /** Returns the locks that this thread's current transaction keeps. */
    static List<LockProtectingWork> keptLocks() {
        BlockingTransactionLocks innermost = INNERMOST.get();
        return innermost == null || innermost.suspended ? List.of() : innermost.owner.locks();
    }

    private static BlockingTransactionLocks findOrAdd() {
        BlockingTransactionLocks innermost = INNERMOST.get();
        if (innermost == null || innermost.suspended) {
            innermost = new BlockingTransactionLocks(innermost);
            TransactionSynchronizationManager.registerSynchronization(innermost);
            TransactionSynchronizationManager.registerSynchronization(LostLockCommitVeto.INSTANCE);
            INNERMOST.set(innermost);
        }
        return innermost;
    }

    /** {@code isActualTransactionActive()} is still true in the listeners that run after a transaction has ended. */
    public static boolean canWrite() {
        return TransactionSynchronizationManager.isActualTransactionActive()
                && TransactionSynchronizationManager.isSynchronizationActive()
                && !TransactionSynchronizationManager.isCurrentTransactionReadOnly() && !isResourceless();
    }

    /** Under Spring Batch's manager of that name, a JDBC or JPA resource is bound too, but commits on its own. */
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
        suspended = false;
    }

    /** A thread of the common pool that waited for a future would run other tasks, inside this transaction. */
    @Override
    public void afterCommit() {
        Semaphore released = new Semaphore(0);
        CallingThread.reserveDuring(() -> owner.end().onErrorComplete().contextWrite(CallingThread::markAsAwaited)
                .subscribe(null, null, released::release));
        if (!Schedulers.isInNonBlockingThread()) {
            released.acquireUninterruptibly();
        }
    }

    @Override
    public void afterCompletion(int status) {
        if (INNERMOST.get() == this) {
            INNERMOST.set(outer);
        }
        callers.forEach(BY_CALLER::remove);
        afterCommit();
    }
}
