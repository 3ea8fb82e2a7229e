package io.redislock.reactor.internal.thread;

import io.netty.util.concurrent.FastThreadLocalThread;
import io.netty.util.internal.ThreadExecutorMap;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;

/**
 * Recognizes a thread that others depend on: an event loop, a non-blocking thread, or one of the library's. Any other
 * belongs to its caller, unless the library has <i>borrowed</i> it to end another caller's call, as closing does.
 */
public final class SharedThread {

    /** Holds what is to run when the borrowed thread is given back. */
    private static final ThreadLocal<@Nullable List<Runnable>> BORROWED = new ThreadLocal<>();

    private SharedThread() {
    }

    static boolean isCurrent() {
        return Schedulers.isInNonBlockingThread() || eventLoop() != null || EventLoopBudget.isOnEventLoop()
                || OffloadedTask.isRunning() || BORROWED.get() != null;
    }

    public static void borrowFor(Runnable signal) {
        if (BORROWED.get() != null) {
            signal.run();
            return;
        }
        List<Runnable> followUps = new ArrayList<>();
        BORROWED.set(followUps);
        try {
            signal.run();
        } finally {
            BORROWED.set(null);
            followUps.forEach(Runnable::run);
        }
    }

    /**
     * Runs the task on this thread, once the current code has given it back. Returns false if the thread cannot tell
     * when that is, like those of Reactor's schedulers.
     */
    static boolean tryRunWhenGivenBack(Runnable task) {
        List<Runnable> followUps = BORROWED.get();
        if (followUps != null) {
            return followUps.add(task);
        }
        Executor loop = eventLoop();
        if (loop == null) {
            return OffloadedTask.tryRunAfterCurrent(task);
        }
        try {
            loop.execute(task);
            return true;
        } catch (RejectedExecutionException shutDown) {
            return false;
        }
    }

    /** On another kind of thread, the lookup would leave a map of Netty's behind. */
    private static @Nullable Executor eventLoop() {
        return Thread.currentThread() instanceof FastThreadLocalThread ? ThreadExecutorMap.currentExecutor() : null;
    }
}
