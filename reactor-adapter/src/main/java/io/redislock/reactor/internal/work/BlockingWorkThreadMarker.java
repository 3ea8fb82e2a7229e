package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.spare.SpareThreadPoolRegistry;
import java.util.concurrent.Callable;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * A thread-local marker which says that the thread acts for a blocking function. The function's nested calls do not
 * inherit its Reactor context, so the marker is what tells them of the outer lock.
 * {@link ThreadLocalRestoringSubscriber} copies it into the context of each such call, and sets it on the thread that
 * delivers that call's signals.
 *
 * <p>Unrelated code can also run on the function's thread. If the function releases a lock, the next waiter's
 * subscriber may be called at once, and its calls would wrongly count as nested. So
 * {@code ThreadLocalRestoringSubscriber} hides the marker while that subscriber runs.
 */
public final class BlockingWorkThreadMarker {

    private static final ThreadLocal<@Nullable BlockingWorkThreadMarker> CURRENT = new ThreadLocal<>();

    private final Thread thread = Thread.currentThread();
    private final WorkScope scope;
    private final Scheduler scheduler;
    private final int nestingLevel;
    /** The marker of the function that started this one, if any. It is cleared when this one returns. */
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
     * Calls a blocking function on the current thread.
     *
     * @param scheduler the scheduler on which the function was meant to run, even if a spare thread runs it instead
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
            // If each function starts another before it returns, these references would form an ever-growing chain.
            blocked.caller = null;
            pools.runningTopLevelFunctions.addAndGet(-outermost);
        }
    }

    /** Sets or removes the current thread's marker, and returns the previous one, which the caller must restore. */
    public static @Nullable BlockingWorkThreadMarker swapCurrent(@Nullable BlockingWorkThreadMarker function) {
        BlockingWorkThreadMarker previous = CURRENT.get();
        if (previous != function) {
            CURRENT.set(function);
        }
        return previous;
    }

    /**
     * Returns the marker of the function that this thread is running, or whose nested call it is signalling. Returns
     * {@code null} otherwise, and once the function has returned.
     */
    static @Nullable BlockingWorkThreadMarker current() {
        BlockingWorkThreadMarker current = CURRENT.get();
        return current == null || current.returned ? null : current;
    }

    static @Nullable WorkScope scopeOfCurrentThread() {
        BlockingWorkThreadMarker current = current();
        // Another thread is marked during a signal only so that its calls avoid the function's blocked scheduler. It
        // may also run unrelated code, such as other subscribers of a Mono.cache, which must not count as holding the
        // function's lock.
        return current != null && current.thread == Thread.currentThread() ? current.scope : null;
    }

    /**
     * Returns {@code wanted}, unless the call comes from a blocking function that was meant to run on that scheduler. A
     * task could then be queued behind the function that waits for it, so the spare pool of {@code level} is returned.
     */
    static Scheduler chooseDeadlockFreeScheduler(Scheduler wanted, int level, ContextView call) {
        BlockingWorkThreadMarker blocking = findWaitingCaller(call, blocked -> blocked.scheduler == wanted);
        return blocking == null ? wanted
                : SpareThreadPoolRegistry.virtualOrPlatformMatching(blocking.thread).poolForNestingLevel(level);
    }

    /**
     * Returns the level of the call's pool in {@link SpareThreadPoolRegistry}: zero outside blocking functions, and
     * otherwise the lowest positive level that none of the enclosing functions uses.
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
