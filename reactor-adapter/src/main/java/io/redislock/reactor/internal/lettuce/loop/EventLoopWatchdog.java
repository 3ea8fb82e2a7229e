package io.redislock.reactor.internal.lettuce.loop;

import io.netty.util.concurrent.EventExecutor;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.ApplicationCodeLoopTimeBudget;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Notices that the event loop of a connection is blocked, and logs the stack trace of the code that blocks it.
 *
 * <p>While the connection awaits a reply, the loop is given a small task to run, the <i>probe</i>. The loop counts as
 * blocked when it neither runs the probe nor handles a command for several ticks of the timer. Ticks are counted
 * instead of elapsed time, because a garbage collection or a suspended process stops the timer too, and so causes no
 * false alarm.
 */
public final class EventLoopWatchdog {

    public static final String BLOCKED_MESSAGE = "the event loop of the connection is blocked";

    private static final Duration TICK_PERIOD = Duration.ofMillis(100);
    private static final int MAX_TICKS_WHILE_WAITING = 4;
    /**
     * How many checks in a row (one every 100 ms) must find no progress before the event loop counts as blocked, if its
     * thread is {@code RUNNABLE}. Such a thread gets more time than a waiting thread, because it may just be loading
     * classes.
     */
    private static final int MAX_TICKS_WHILE_RUNNING = 7;

    /** The logger. Its name differs from the class name and must not change, because operators filter logs by it. */
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.internal.lettuce.loop.LoopWatch");
    /** The number of watchdogs in this process that currently see their event loop as blocked. */
    private static final AtomicInteger BLOCKED_LOOP_COUNT = new AtomicInteger();
    private static final PerSubjectThrottle WARNING_LIMIT = new PerSubjectThrottle(TimeSource.SYSTEM,
            Duration.ofSeconds(10), Integer.MAX_VALUE);

    private final EventExecutor loop;
    private final BooleanSupplier awaitsReply;
    private final Runnable onBlocked;

    /**
     * Gives access to the event loop's thread, and to the number of commands and replies that the loop has handled.
     * This watchdog obtains the object by running a small task on the loop, so the field is {@code null} until that
     * task has run.
     */
    private volatile @Nullable ApplicationCodeLoopTimeBudget budget;
    private volatile boolean tickScheduled;
    /**
     * Whether the task that tests if the event loop is responsive has been submitted and has not run yet. Guarded by
     * this object's monitor.
     */
    private boolean probePending;
    /** Whether the loop currently counts as blocked. Guarded by this object's monitor. */
    private boolean blocked;
    /**
     * The event loop's count of handled commands and replies when the latest check was scheduled. A different count at
     * the check shows that the loop is not blocked. Guarded by this object's monitor.
     */
    private int lastProgress;
    /**
     * How many periodic checks in a row have found that the event loop made no progress. Guarded by this object's
     * monitor.
     */
    private int stuckTicks;

    /**
     * Creates a watchdog for one connection's event loop.
     *
     * @param awaitsReply tells whether the connection still awaits a reply
     * @param onBlocked called on the timer's thread, at each tick while the loop is blocked
     */
    public EventLoopWatchdog(EventExecutor loop, BooleanSupplier awaitsReply, Runnable onBlocked) {
        this.loop = loop;
        this.awaitsReply = awaitsReply;
        this.onBlocked = onBlocked;
        trySubmitProbe();
    }

    /**
     * Starts a one-time check of every event loop in this loop's group, to find those that are blocked. Call this when
     * opening another connection. Netty may assign that connection to any loop of the group, including a blocked loop
     * that no watchdog is checking yet.
     */
    public void checkSiblingLoops() {
        for (EventExecutor sibling : loop.parent()) {
            new EventLoopWatchdog(sibling, () -> false, () -> { }).startWatching();
        }
    }

    /**
     * Returns whether any event loop in this process is known to be blocked. This matters when opening a connection:
     * Netty may assign the new connection to the blocked loop, where it would hang.
     */
    public static boolean isAnyLoopBlocked() {
        return BLOCKED_LOOP_COUNT.get() > 0;
    }

    public synchronized boolean isBlocked() {
        return blocked;
    }

    /** Records that the event loop has written a command or read a reply, which shows that it is not blocked. */
    public void onProgress() {
        ApplicationCodeLoopTimeBudget loopBudget = budget;
        if (loopBudget != null && loopBudget.thread() == Thread.currentThread()) {
            loopBudget.recordProgressForWatchdog();
        }
    }

    /**
     * Starts the periodic checks of the event loop, unless they are running. Call this whenever the connection begins
     * to await a reply.
     */
    public void startWatching() {
        if (!tickScheduled) {
            scheduleTick();
        }
    }

    private synchronized void scheduleTick() {
        if (!tickScheduled && trySubmitProbe()) {
            tickScheduled = true;
            lastProgress = handledCommandAndReplyCount();
            TimeSource.SYSTEM.schedule(this::checkForBlockedLoop, TICK_PERIOD);
        }
    }

    /**
     * Submits a small task that shows, by running, that the event loop is not blocked. Does nothing if the previous one
     * has not run yet. Returns false if the loop is shut down.
     */
    private synchronized boolean trySubmitProbe() {
        if (!probePending) {
            try {
                loop.execute(this::onProbeRan);
            } catch (RejectedExecutionException shutDown) {
                return false;
            }
            probePending = true;
        }
        return true;
    }

    private synchronized void onProbeRan() {
        budget = ApplicationCodeLoopTimeBudget.getOrCreateForEventLoop(loop);
        probePending = false;
        stuckTicks = 0;
        if (blocked) {
            blocked = false;
            BLOCKED_LOOP_COUNT.decrementAndGet();
        }
    }

    private void checkForBlockedLoop() {
        boolean newlyBlocked;
        boolean undecided;
        synchronized (this) {
            tickScheduled = false;
            stuckTicks = probePending && handledCommandAndReplyCount() == lastProgress ? stuckTicks + 1 : 0;
            newlyBlocked = !blocked && stuckTicks >= stuckTickThreshold();
            if (newlyBlocked) {
                blocked = true;
                BLOCKED_LOOP_COUNT.incrementAndGet();
            }
            undecided = probePending && !blocked && !loop.isShuttingDown();
        }
        if (undecided || awaitsReply.getAsBoolean()) {
            scheduleTick();
        }
        if (isBlocked()) {
            onBlocked.run();
        }
        if (newlyBlocked) {
            logBlockingStackTrace();
        }
    }

    private int handledCommandAndReplyCount() {
        ApplicationCodeLoopTimeBudget loopBudget = budget;
        return loopBudget == null ? 0 : loopBudget.progressCounter();
    }

    private int stuckTickThreshold() {
        ApplicationCodeLoopTimeBudget loopBudget = budget;
        return loopBudget != null && loopBudget.thread().getState() == Thread.State.RUNNABLE
                ? MAX_TICKS_WHILE_RUNNING : MAX_TICKS_WHILE_WAITING;
    }

    private void logBlockingStackTrace() {
        ApplicationCodeLoopTimeBudget loopBudget = budget;
        if (loopBudget == null || !WARNING_LIMIT.tryAcquire(loopBudget.thread().getName())) {
            return;
        }
        String key = loopBudget.lockKeyOfRunningCode();
        Throwable stack = new Throwable("This code blocks " + loopBudget.thread().getName());
        stack.setStackTrace(loopBudget.thread().getStackTrace());
        LOG.warn("The event loop " + loopBudget.thread().getName() + " is blocked"
                + (key == null || key.isEmpty() ? "" : " by work or a subscriber of the lock " + WireText.shown(key))
                + ". Locks move to another loop if one is free, but commands that were already written may time out. "
                + "For code that blocks, use withLockCallable, publishOn(Schedulers.boundedElastic()) or "
                + "withContext(Dispatchers.IO)", stack);
    }
}
