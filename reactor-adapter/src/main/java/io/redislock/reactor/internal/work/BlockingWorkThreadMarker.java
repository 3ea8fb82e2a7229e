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
     * Records which of the application's blocking functions the current thread works for, or none if {@code null}. The
     * thread's lock calls then count as made by that function. Returns the previous marker, which the caller must
     * restore.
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
        // The marker can also be set on a thread that is not running the blocking function. When the function requests
        // a second lock, the library copies the marker to the thread that delivers that lock. The copy serves only to
        // avoid scheduling follow-up calls on the function's blocked thread. The delivering thread may also run
        // unrelated code, such as other subscribers of a Mono.cache. That code must not count as holding the function's
        // lock, so return the scope only on the function's own thread.
        return current != null && current.thread == Thread.currentThread() ? current.scope : null;
    }

    /**
     * Returns the scheduler for a task of a lock call. This is normally {@code wanted}. If the lock call comes from a
     * blocking function on that same scheduler, it is a pool of spare threads instead. Otherwise the task could be
     * queued behind the function that waits for it, and deadlock.
     *
     * @param level selects the pool of spare threads; see {@link #chooseNestingLevel}
     * @param call the Reactor context of the lock call
     */
    static Scheduler chooseDeadlockFreeScheduler(Scheduler wanted, int level, ContextView call) {
        BlockingWorkThreadMarker blocking = findWaitingCaller(call, blocked -> blocked.scheduler == wanted);
        return blocking == null ? wanted
                : SpareThreadPoolRegistry.virtualOrPlatformMatching(blocking.thread).poolForNestingLevel(level);
    }

    /**
     * Returns the nesting level of a lock call. Each level has its own pool of fallback threads.
     *
     * <p>The level is normally zero. A call made inside a blocking function (application code that blocks under a lock)
     * gets a positive level that no enclosing function uses. Those functions may be waiting for the call, so sharing
     * their pool could deadlock.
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
