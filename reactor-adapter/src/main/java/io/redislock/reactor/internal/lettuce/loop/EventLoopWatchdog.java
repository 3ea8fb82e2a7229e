package io.redislock.reactor.internal.lettuce.loop;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.netty.util.concurrent.EventExecutor;
import io.netty.util.concurrent.EventExecutorGroup;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.EventLoopBudget;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Notices that the event loop of a connection is blocked, and logs the stack trace of the code that blocks it.
 *
 * <p>While the connection awaits a reply, the loop is given a small task to run, the <i>probe</i>. The loop counts as
 * blocked when it neither runs the probe nor handles a command for several ticks of the timer. Ticks are counted
 * instead of elapsed time, because a garbage collection or a suspended process stops the timer too, and so causes no
 * false alarm. The ticks of a suspect loop also stretch under a CPU limit, or a few TLS handshakes would look like
 * blocking code, and cause further ones.
 */
public final class EventLoopWatchdog {

    public static final String BLOCKED_MESSAGE = "the event loop of the connection is blocked";

    private static final Duration TICK_PERIOD = Duration.ofMillis(100);
    private static final int MAX_TICKS_WHILE_WAITING = 4;
    /** A running thread gets more time than a waiting one, because it may just be loading classes. */
    private static final int MAX_TICKS_WHILE_RUNNING = 7;

    /** One loop may have several watchdogs. */
    private static final Set<EventLoopWatchdog> BLOCKED = ConcurrentHashMap.newKeySet();
    private static final PerSubjectThrottle WARNING_LIMIT = new PerSubjectThrottle(TimeSource.SYSTEM,
            Duration.ofSeconds(10), Integer.MAX_VALUE);

    private final EventExecutor loop;
    private final BooleanSupplier awaitsReply;
    private final Runnable onBlocked;
    private final TimeSource time;

    /** Knows the loop's thread and its progress. It is {@code null} until the first probe has run. */
    private volatile @Nullable EventLoopBudget budget;
    private volatile boolean tickScheduled;
    @GuardedBy("this")
    private boolean probePending;
    @GuardedBy("this")
    private boolean blocked;
    @GuardedBy("this")
    private int lastProgress;
    @GuardedBy("this")
    private int stuckTicks;

    /** The timer's thread calls {@code onBlocked} at each tick while the loop is blocked. */
    public EventLoopWatchdog(EventExecutor loop, BooleanSupplier awaitsReply, Runnable onBlocked) {
        this(loop, awaitsReply, onBlocked, TimeSource.SYSTEM);
    }

    EventLoopWatchdog(EventExecutor loop, BooleanSupplier awaitsReply, Runnable onBlocked, TimeSource time) {
        this.time = time;
        this.loop = loop;
        this.awaitsReply = awaitsReply;
        this.onBlocked = onBlocked;
        trySubmitProbe();
    }

    /**
     * Checks every loop of this loop's group once. Call this when opening another connection, because Netty may assign
     * it to a blocked loop that no watchdog is checking yet.
     */
    public void checkSiblingLoops() {
        for (EventExecutor sibling : loop.parent()) {
            new EventLoopWatchdog(sibling, () -> false, () -> { }).startWatching();
        }
    }

    /** A new connection would hang if Netty assigned it to a blocked loop. */
    public static boolean isAnyLoopBlocked() {
        return !BLOCKED.isEmpty();
    }

    /** The result completes when any loop in the group of a blocked one has worked off its current tasks. */
    public static Future<?> probeForFreeLoop() {
        CompletableFuture<Boolean> ran = new CompletableFuture<>();
        List<EventExecutorGroup> groups = BLOCKED.stream()
                .map(watchdog -> Objects.requireNonNullElse(watchdog.loop.parent(), watchdog.loop)).distinct().toList();
        try {
            groups.forEach(group -> group.forEach(sibling -> sibling.execute(() -> ran.complete(true))));
        } catch (RejectedExecutionException shutDown) {
            ran.complete(true);
        }
        return groups.isEmpty() ? CompletableFuture.completedFuture(true) : ran;
    }

    public synchronized boolean isBlocked() {
        return blocked;
    }

    /** Call this when the event loop has written a command or read a reply. */
    public void onProgress() {
        EventLoopBudget loopBudget = budget;
        if (loopBudget != null && loopBudget.thread() == Thread.currentThread()) {
            loopBudget.recordProgressForWatchdog();
        }
    }

    /** Call this whenever the connection begins to await a reply. */
    public void startWatching() {
        if (!tickScheduled) {
            scheduleTick();
        }
    }

    private synchronized void scheduleTick() {
        if (!tickScheduled && trySubmitProbe()) {
            tickScheduled = true;
            lastProgress = handledCommandAndReplyCount();
            if (stuckTicks == 0 || blocked) {
                time.schedule(this::checkForBlockedLoop, TICK_PERIOD);
            } else {
                time.delayInShortSteps(TICK_PERIOD).subscribe(tick -> checkForBlockedLoop());
            }
        }
    }

    /** Returns false if the loop is shut down. */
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
        budget = EventLoopBudget.getOrCreateForEventLoop(loop, System::nanoTime);
        probePending = false;
        stuckTicks = 0;
        if (blocked) {
            blocked = false;
            BLOCKED.remove(this);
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
                BLOCKED.add(this);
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
        EventLoopBudget loopBudget = budget;
        return loopBudget == null ? 0 : loopBudget.progressCounter();
    }

    private int stuckTickThreshold() {
        EventLoopBudget loopBudget = budget;
        return loopBudget != null && loopBudget.thread().getState() == Thread.State.RUNNABLE
                ? MAX_TICKS_WHILE_RUNNING : MAX_TICKS_WHILE_WAITING;
    }

    private void logBlockingStackTrace() {
        EventLoopBudget loopBudget = budget;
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
