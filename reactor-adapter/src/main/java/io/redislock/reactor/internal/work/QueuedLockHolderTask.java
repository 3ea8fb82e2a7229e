package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.spare.SpareThreadPool;
import io.redislock.reactor.internal.spare.SpareThreadPoolRegistry;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * A task, such as a blocking function, that already holds its lock and is waiting for a thread. A long wait is logged,
 * because it may be a deadlock: the busy threads may all be waiting for this task's lock.
 *
 * <p>If {@code boundedElastic()} is slow to start the task, the task may also be queued on a {@link SpareThreadPool}.
 * Only the first thread to reach the task runs it. Disposing cancels the task unless it has started.
 */
final class QueuedLockHolderTask implements Disposable {

    /** Far longer than an idle thread needs to start a task, but short compared with a typical wait for a lock. */
    private static final Duration SPARE_THREAD_FALLBACK_DELAY = Duration.ofMillis(50);
    /** The wait is measured by counting checks, so that a pause of the whole JVM counts as at most one check. */
    private static final Duration BACKLOG_CHECK_INTERVAL = Duration.ofMillis(500);
    private static final int MAX_CHECKS_WHILE_STUCK = 2;
    private static final int MAX_CHECKS_WHILE_MOVING = 10;
    /**
     * Most tasks start before their first check, and cancel their timer. All tasks on the system clock share these
     * deadlines, so that one wake-up of the timer thread serves many of them.
     */
    private static final Deadlines SYSTEM_TIME_DEADLINES = new Deadlines(TimeSource.SYSTEM);

    private final Deadlines deadlines;
    private final String key;
    private final Runnable task;
    private final AtomicBoolean claimed = new AtomicBoolean();
    private final Disposable.Swap timer = Disposables.swap();
    private final Disposable.Swap schedulerSubmission = Disposables.swap();
    private final Disposable.Swap spareSubmission = Disposables.swap();
    private volatile @Nullable SchedulerBacklogMonitor backlog;

    QueuedLockHolderTask(TimeSource time, String key, Runnable task) {
        this.deadlines = time == TimeSource.SYSTEM ? SYSTEM_TIME_DEADLINES : new Deadlines(time);
        this.key = key;
        this.task = task;
    }

    /** Never falls back to a spare thread, and throws {@link RejectedExecutionException} if the scheduler fails. */
    QueuedLockHolderTask scheduleOn(Scheduler scheduler) {
        try {
            schedulerSubmission.replace(scheduler.schedule(() -> runIfUnclaimed(spareSubmission)));
        } catch (OutOfMemoryError noMoreThreads) {
            // The scheduler may have queued the task before it failed to start a thread.
            if (tryClaim(schedulerSubmission)) {
                throw new RejectedExecutionException(scheduler + " cannot start a thread", noMoreThreads);
            }
        }
        warnIfTaskWaitsTooLong(scheduler);
        return this;
    }

    QueuedLockHolderTask scheduleOnElasticOrSpare(SpareThreadPool spare) {
        // Capture the thread-locals and class loader now, because the timer thread may start the fallback.
        Runnable inContext = SpareThreadPool.captureThreadContext(() -> runIfUnclaimed(schedulerSubmission));
        Runnable fallBack = () -> {
            spareSubmission.replace(spare.submitWithoutHooks(inContext));
            warnIfTaskWaitsTooLong(spare);
        };
        try {
            schedulerSubmission.replace(Schedulers.boundedElastic().schedule(() -> runIfUnclaimed(spareSubmission)));
        } catch (RejectedExecutionException | OutOfMemoryError noThread) {
            fallBack.run();
            return this;
        }
        scheduleIfStillWaiting(SPARE_THREAD_FALLBACK_DELAY, fallBack);
        return this;
    }

    /**
     * Disposes of the unused copy only. Disposing of the running one would make {@code boundedElastic()} treat this
     * thread as idle, and queue more tasks on it.
     */
    private void runIfUnclaimed(Disposable inOtherQueue) {
        if (!tryClaim(inOtherQueue)) {
            return;
        }
        SchedulerBacklogMonitor waitedIn = backlog;
        if (waitedIn != null) {
            waitedIn.startedTasks.incrementAndGet();
        }
        task.run();
    }

    @Override
    public void dispose() {
        if (tryClaim(schedulerSubmission)) {
            spareSubmission.dispose();
        }
    }

    private boolean tryClaim(Disposable unused) {
        if (!claimed.compareAndSet(false, true)) {
            return false;
        }
        timer.dispose();
        unused.dispose();
        return true;
    }

    private void warnIfTaskWaitsTooLong(Scheduler scheduler) {
        if (!claimed.get()) {
            SchedulerBacklogMonitor waitingIn = SchedulerBacklogMonitor.of(scheduler);
            backlog = waitingIn;
            scheduleBacklogCheck(scheduler, waitingIn, 1, 1);
        }
    }

    /**
     * Warns once the task has waited 5 seconds, which allows for a harmless burst. Warns sooner if the scheduler seems
     * stuck, because it has started no lock holder's waiting task for 1 second.
     */
    private void scheduleBacklogCheck(Scheduler scheduler, SchedulerBacklogMonitor waitingIn, int checkNumber,
            int checksSinceProgress) {
        int starts = waitingIn.startedTasks.get();
        scheduleIfStillWaiting(BACKLOG_CHECK_INTERVAL, () -> {
            int stuck = waitingIn.startedTasks.get() == starts ? checksSinceProgress : 0;
            if (stuck == MAX_CHECKS_WHILE_STUCK || checkNumber == MAX_CHECKS_WHILE_MOVING) {
                waitingIn.warnOfLongWait(scheduler, key, BACKLOG_CHECK_INTERVAL.multipliedBy(checkNumber));
            } else {
                scheduleBacklogCheck(scheduler, waitingIn, checkNumber + 1, stuck + 1);
            }
        });
    }

    private void scheduleIfStillWaiting(Duration delay, Runnable step) {
        if (claimed.get()) {
            return;
        }
        Deadline deadline = new Deadline() {
            @Override
            protected void due() {
                if (!claimed.get()) {
                    step.run();
                }
            }
        };
        deadlines.set(deadline, delay);
        timer.replace(deadline::unset);
    }

    /** Counts the waiting tasks that one scheduler has started, which shows whether its queue is moving. */
    private static final class SchedulerBacklogMonitor {

        @GuardedBy("itself")
        private static final Map<Scheduler, SchedulerBacklogMonitor> BY_SCHEDULER = new WeakHashMap<>();

        private final AtomicInteger startedTasks = new AtomicInteger();
        private final PerSubjectThrottle warningRateLimit =
                new PerSubjectThrottle(TimeSource.SYSTEM, Duration.ofSeconds(10), 1);

        static SchedulerBacklogMonitor of(Scheduler scheduler) {
            synchronized (BY_SCHEDULER) {
                return BY_SCHEDULER.computeIfAbsent(scheduler, absent -> new SchedulerBacklogMonitor());
            }
        }

        void warnOfLongWait(Scheduler scheduler, String key, Duration waited) {
            if (warningRateLimit.tryAcquire("backlog")) {
                LOCK_LOG.warn("A call on the lock {} has waited {} ms for a thread, and keeps what it has acquired. {}",
                        WireText.shown(key), waited.toMillis(), describeRemedy(scheduler));
            }
        }

        private static String describeRemedy(Scheduler scheduler) {
            return scheduler instanceof SpareThreadPool
                    ? "All spare threads (" + SpareThreadPoolRegistry.THREADS_PER_LEVEL
                            + " or more) are busy. Limit the number of concurrent "
                            + "withLockCallable calls, for example with the concurrency argument of flatMap. If there "
                            + "are fewer calls, the process cannot start a thread"
                    : "The configured scheduler " + scheduler + " is busy, and its tasks may be waiting for this very "
                            + "lock. Give it more threads, or configure none (Builder.scheduler, "
                            + "redislock.blocking-work) and use withLockCallable, which then falls back to spare "
                            + "threads";
        }
    }
}
