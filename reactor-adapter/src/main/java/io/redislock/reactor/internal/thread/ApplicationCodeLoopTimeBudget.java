package io.redislock.reactor.internal.thread;

import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Limits the time that the application's code may take in one iteration of an event loop.
 *
 * <p>When Redis replies, the library calls the application's code on the event loop that has read the reply, because
 * changing threads costs more than a third of the throughput. But one read can contain thousands of replies, and the
 * loop cannot renew any lock until it has handled them all. So once the time budget is used up, the remaining results
 * of that iteration are delivered on another thread. The next iteration has a new budget.
 */
public final class ApplicationCodeLoopTimeBudget {

    private static final long BUDGET_NANOS = Duration.ofMillis(50).toNanos();
    /**
     * The threshold for resetting {@link #usedNanos}, the time that application code has spent on the event loop. That
     * total is normally reset after each iteration of the loop, but a reset costs an extra task. So a total below this
     * threshold simply carries over to the next iteration.
     */
    private static final long NEGLIGIBLE_NANOS = Duration.ofMillis(1).toNanos();

    private static final ThreadLocal<@Nullable ApplicationCodeLoopTimeBudget> CURRENT = new ThreadLocal<>();

    private final Thread thread = Thread.currentThread();
    private final Executor loop;
    private long usedNanos;
    private boolean resetScheduled;
    /**
     * The key of the lock whose application code is running on the event loop, or {@code null} if none is running. The
     * field is written for every call, so it uses the cheap {@code lazySet}. That is enough, because the only other
     * thread that reads it is a watchdog, which tolerates a slightly outdated value.
     */
    private final AtomicReference<@Nullable String> runningKey = new AtomicReference<>();
    /**
     * Counts the commands that the event loop has written and the replies that it has read. A watchdog on another
     * thread reads the count to detect a blocked loop. The watchdog tolerates a slightly outdated value, so
     * {@code lazySet} is enough.
     */
    private final AtomicInteger progressCounter = new AtomicInteger();

    private ApplicationCodeLoopTimeBudget(Executor loop) {
        this.loop = loop;
    }

    /** Returns the current thread's budget, and creates it on first use. Must be called on the given event loop. */
    public static ApplicationCodeLoopTimeBudget getOrCreateForEventLoop(Executor loop) {
        ApplicationCodeLoopTimeBudget budget = CURRENT.get();
        if (budget == null) {
            budget = new ApplicationCodeLoopTimeBudget(loop);
            CURRENT.set(budget);
        }
        return budget;
    }

    /** Returns whether the current thread is an event loop on which the library has a connection. */
    public static boolean isOnEventLoop() {
        return CURRENT.get() != null;
    }

    /**
     * Runs the application's code and returns true. Returns false without running it if the current thread is an event
     * loop that has already spent 50 ms on application code in this iteration. If the code calls this method again, the
     * inner code always runs, and its time counts as part of the outer code's time.
     */
    static boolean tryRunWithinBudget(String key, Runnable code) {
        ApplicationCodeLoopTimeBudget budget = CURRENT.get();
        if (budget == null || budget.lockKeyOfRunningCode() != null) {
            code.run();
        } else if (budget.usedNanos < BUDGET_NANOS) {
            budget.runAndMeasure(key, code);
        } else {
            return false;
        }
        return true;
    }

    private void runAndMeasure(String key, Runnable code) {
        long startNanos = System.nanoTime();
        runningKey.lazySet(key);
        try {
            code.run();
        } finally {
            runningKey.lazySet(null);
            usedNanos += System.nanoTime() - startNanos;
            if (usedNanos > NEGLIGIBLE_NANOS && !resetScheduled) {
                resetAfterThisIteration();
            }
        }
    }

    private void resetAfterThisIteration() {
        resetScheduled = true;
        try {
            loop.execute(() -> {
                usedNanos = 0;
                resetScheduled = false;
            });
        } catch (RejectedExecutionException shutDown) {
            // The event loop is shutting down, so it no longer needs a budget.
            CURRENT.remove();
        }
    }

    public Thread thread() {
        return thread;
    }

    /**
     * Returns the key of the lock whose application code the event loop is running. The result is {@code null} or empty
     * if no such key is known.
     */
    public @Nullable String lockKeyOfRunningCode() {
        return runningKey.get();
    }

    /**
     * Records that the event loop has written a command or read a reply, for any connection, and so is not blocked.
     * Must be called on the event loop.
     */
    public void recordProgressForWatchdog() {
        progressCounter.lazySet(progressCounter.get() + 1);
    }

    /**
     * Returns a number that changes with each {@link #recordProgressForWatchdog}, so that a watchdog can detect a
     * blocked loop.
     */
    public int progressCounter() {
        return progressCounter.get();
    }
}
