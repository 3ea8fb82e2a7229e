package io.redislock.reactor.internal.work;

import java.util.concurrent.Callable;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * A thread-local marker which says that the thread is running a blocking function under a lock, as in
 * {@code withLockCallable}. The function may request further locks, and those calls do not inherit its Reactor context.
 * The marker tells them that they are made inside the outer lock.
 *
 * <p>{@link ThreadLocalRestoringSubscriber} copies the marker into the Reactor context of each such call.
 *
 * <p>Unrelated code can also run on the marked thread. Suppose that the function releases a lock for which another part
 * of the application is waiting. The release can grant the lock at once, and call the waiting subscriber on the same
 * thread. That subscriber's own lock calls would wrongly count as made inside the function. So
 * {@code ThreadLocalRestoringSubscriber} hides the marker while that subscriber runs.
 */
public final class BlockingWorkThreadMarker {

    private static final ThreadLocal<@Nullable BlockingWorkThreadMarker> CURRENT = new ThreadLocal<>();

    private final Thread thread = Thread.currentThread();
    private final WorkScope scope;
    private final Scheduler scheduler;
    private final int nestingLevel;
    /**
     * The marker of the enclosing function, or {@code null} if there is none. Each marker stands for one application
     * function that runs under a lock, as in {@code withLockCallable}. If function A calls {@code withLockCallable} to
     * run function B, then B's marker points to A's marker until B returns.
     */
    private volatile @Nullable BlockingWorkThreadMarker caller;
    private volatile boolean returned;

    private BlockingWorkThreadMarker(WorkScope scope, Scheduler scheduler, int nestingLevel,
            @Nullable BlockingWorkThreadMarker caller) {
        this.scope = scope;
        this.scheduler = scheduler;
        this.nestingLevel = nestingLevel;
        this.caller = caller;
    }

    /**
     * Calls a blocking function on the current thread. While the function runs, a thread-local records it, so that the
     * lock calls that it makes are recognized as nested calls.
     *
     * @param scheduler the scheduler on which the function was meant to run. The current thread belongs to that
     *     scheduler, or is a spare thread that the library uses in its place to avoid a deadlock.
     * @param level the function's nesting level, from {@link #chooseNestingLevel}
     */
    static <T> @Nullable T callWithThreadMarked(WorkScope scope, Scheduler scheduler, int level, ContextView context,
            Callable<? extends @Nullable T> function) throws Exception {
        BlockingWorkThreadMarker blocked = new BlockingWorkThreadMarker(scope, scheduler, level, fromContext(context));
        SpareThreadPoolRegistry pools = SpareThreadPoolRegistry.virtualOrPlatformMatching(blocked.thread);
        int outermost = level == 0 ? 1 : 0;
        pools.runningTopLevelFunctions.addAndGet(outermost);
        BlockingWorkThreadMarker previous = swapCurrent(blocked);
        try {
            return function.call();
        } finally {
            swapCurrent(previous);
            blocked.returned = true;
            // Drop the reference to the function that started this one. If each function starts another before it
            // returns, these references would otherwise form an ever-growing chain that cannot be garbage-collected.
            blocked.caller = null;
            pools.runningTopLevelFunctions.addAndGet(-outermost);
        }
    }

    /**
     * Sets the current thread's marker, and returns the previous marker, which the caller must restore.
     *
     * <p>A marker identifies a blocking function that runs under a lock, such as a {@code withLockCallable} callback.
     * The library treats lock requests from a marked thread as coming from that function. Passing {@code null} removes
     * the marker.
     */
    public static @Nullable BlockingWorkThreadMarker swapCurrent(@Nullable BlockingWorkThreadMarker function) {
        BlockingWorkThreadMarker previous = CURRENT.get();
        if (previous != function) {
            CURRENT.set(function);
        }
        return previous;
    }

    /**
     * Returns the object that identifies the blocking function, such as a {@code withLockCallable} callback, for which
     * the current thread is working. A thread works for such a function in two cases:
     * <ul>
     * <li>The thread is running the function.
     * <li>The function has requested another lock, and the thread is delivering the result of that request.
     * </ul>
     * The result is {@code null} in all other cases, and also once the function has finished.
     */
    static @Nullable BlockingWorkThreadMarker current() {
        BlockingWorkThreadMarker current = CURRENT.get();
        return current == null || current.returned ? null : current;
    }

    /**
     * Returns the {@code WorkScope} of the blocking function that the current thread is running under a lock, or
     * {@code null} if there is none.
     */
    static @Nullable WorkScope scopeOfCurrentThread() {
        BlockingWorkThreadMarker current = current();
        // A blocking function that holds one lock may request a second lock, and the result may arrive on another
        // thread. The library marks that thread as acting for the function, only so that lock requests made there avoid
        // the function's blocked scheduler. But that thread may also run unrelated code, such as other subscribers of a
        // Mono.cache. Such code must not count as holding the first lock, so return null on every thread except the
        // function's own.
        return current != null && current.thread == Thread.currentThread() ? current.scope : null;
    }

    /**
     * Returns the scheduler on which a lock call, such as {@code withLockCallable}, runs its callback or delivers its
     * result. This is normally {@code wanted}.
     *
     * <p>The lock call may come from a blocking function that holds another lock and occupies a thread of
     * {@code wanted}. This method then returns one of the library's own thread pools. Otherwise the task could be
     * queued behind the function that waits for it, and deadlock.
     *
     * @param level selects which of the library's thread pools is used; see {@link #chooseNestingLevel}
     * @param call the Reactor context of the lock call
     */
    static Scheduler chooseDeadlockFreeScheduler(Scheduler wanted, int level, ContextView call) {
        BlockingWorkThreadMarker blocking = findWaitingCaller(call, blocked -> blocked.scheduler == wanted);
        return blocking == null ? wanted
                : SpareThreadPoolRegistry.virtualOrPlatformMatching(blocking.thread).poolForNestingLevel(level);
    }

    /**
     * Returns the number that selects one of the library's own thread pools for a call such as
     * {@code withLockCallable}. The call's callback or result delivery uses that pool if the usual scheduler could
     * deadlock. The callback also uses that pool if the default scheduler, {@code boundedElastic()}, is busy.
     *
     * <p>The number is normally zero. A call made inside blocking callbacks that hold other locks gets a positive
     * number that none of those callbacks uses. If they all used one pool, the outer callbacks could occupy every
     * thread while waiting for the inner call, and deadlock.
     */
    static int chooseNestingLevel(ContextView call) {
        if (findWaitingCaller(call, blocked -> true) == null) {
            return 0;
        }
        int level = 1;
        while (isNestingLevelTaken(level, call)) {
            level++;
        }
        return level;
    }

    private static boolean isNestingLevelTaken(int level, ContextView call) {
        return findWaitingCaller(call, blocked -> blocked.nestingLevel == level) != null;
    }

    private static @Nullable BlockingWorkThreadMarker findWaitingCaller(ContextView call,
            Predicate<BlockingWorkThreadMarker> condition) {
        for (BlockingWorkThreadMarker blocked = fromContext(call); blocked != null; blocked = blocked.caller) {
            if (!blocked.returned && condition.test(blocked)) {
                return blocked;
            }
        }
        return null;
    }

    private static @Nullable BlockingWorkThreadMarker fromContext(ContextView call) {
        return call.getOrDefault(BlockingWorkThreadMarker.class, null);
    }
}
