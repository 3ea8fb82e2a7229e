package io.redislock.reactor.internal.thread;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.scheduler.NonBlocking;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * A scheduler with one daemon thread, which starts with the first task, and ends when no task is left and
 * {@code retained} is false. Disposing a task never interrupts it.
 *
 * <p>If the process cannot start the thread, tasks stay queued, and the {@code retryTimer} and each new task try again.
 * A task is rejected only if no timer can do that and the scheduler is not retained, since it might then wait forever.
 *
 * <p>The two obvious alternatives do not fit:
 * <ul>
 * <li>{@code Schedulers.newSingle} applies the application's schedule hooks and scheduler factory. Application code
 *     could then run on the timer thread and delay renewals.
 * <li>In an executor with an idle timeout, the idle thread makes a timed wait, which BlockHound would report as a
 *     blocking call.
 * </ul>
 */
public final class OnDemandThreadScheduler implements Scheduler {

    /** This is not shorter, because the JVM prints a warning for each thread that it fails to start. */
    static final Duration START_RETRY_DELAY = Duration.ofMillis(100);

    private static final long UNUSED_PERIOD = 1;

    private final String name;
    private final boolean mayBlock;
    private final BooleanSupplier retained;
    private final @Nullable Scheduler retryTimer;
    @GuardedBy("this")
    private @Nullable ScheduledThreadPoolExecutor executor;
    /** Makes the thread factory decline, so that the executor queues a task without throwing. */
    private volatile boolean startFailed;
    @GuardedBy("this")
    private boolean retryScheduled;

    OnDemandThreadScheduler(String name, boolean mayBlock, BooleanSupplier retained, @Nullable Scheduler retryTimer) {
        this.name = name;
        this.mayBlock = mayBlock;
        this.retained = retained;
        this.retryTimer = retryTimer;
    }

    @Override
    public Disposable schedule(Runnable task) {
        return schedule(task, 0, TimeUnit.NANOSECONDS);
    }

    @Override
    public synchronized Disposable schedule(Runnable task, long delay, TimeUnit unit) {
        if (executor == null) {
            executor = new ScheduledThreadPoolExecutor(1, loop -> startFailed ? null : newThread("", loop));
            executor.setRemoveOnCancelPolicy(true);
            startThread(executor);
        } else if (startFailed) {
            startThread(executor);
        }
        OneShotTask oneShot = new OneShotTask(task);
        // The task may serve many callers, so it must stay out of the current caller's trace. Tracing agents pass that
        // trace on to one-time tasks, but not to periodic tasks. So schedule the task as periodic; it cancels itself on
        // its first run.
        oneShot.future = executor.scheduleWithFixedDelay(oneShot, delay, UNUSED_PERIOD, unit);
        return oneShot;
    }

    @GuardedBy("this")
    private void startThread(ScheduledThreadPoolExecutor threadless) {
        startFailed = false;
        try {
            threadless.prestartCoreThread();
        } catch (OutOfMemoryError noMoreThreads) {
            startFailed = true;
            retryScheduled = retryScheduled
                    || retryTimer != null && trySchedule(retryTimer, this::retryStart, START_RETRY_DELAY);
            if (!retryScheduled && !retained.getAsBoolean()) {
                throw new RejectedExecutionException("The thread " + name + " cannot be started", noMoreThreads);
            }
        }
    }

    private synchronized void retryStart() {
        retryScheduled = false;
        wakeOrStartThread();
    }

    void wakeOrStartThread() {
        trySchedule(this, () -> { }, Duration.ZERO);
    }

    static boolean trySchedule(Scheduler scheduler, Runnable task, Duration delay) {
        try {
            scheduler.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
            return true;
        } catch (RejectedExecutionException noThread) {
            return false;
        }
    }

    private void cancel(OneShotTask task) {
        task.future().cancel(false);
    }

    @Override
    public Worker createWorker() {
        return Schedulers.fromExecutor(this::schedule).createWorker();
    }

    /**
     * Shutting the executor down here could block on the executor's lock. So this method schedules an empty task, after
     * which the scheduler's own thread does the shutdown.
     */
    void stopThreadIfUnused() {
        if (!retained.getAsBoolean()) {
            synchronized (this) {
                if (executor != null) {
                    wakeOrStartThread();
                }
            }
        }
    }

    private synchronized void endIfIdle() {
        if (executor != null && executor.getQueue().isEmpty()) {
            executor.shutdown();
            executor = null;
        }
    }

    boolean isCurrentThread() {
        return Thread.currentThread() instanceof NonBlockingThread current && current.owner == this;
    }

    /** The thread inherits no thread-locals, because it serves all callers and not only the one that creates it. */
    Thread newThread(String suffix, Runnable body) {
        Thread thread = mayBlock ? new Thread(null, body, name + suffix, 0, false)
                : new NonBlockingThread(this, body, name + suffix);
        thread.setDaemon(true);
        // Newer JDKs do not pass on the context class loader to such a thread, but the application's classes may be
        // visible only through that loader.
        thread.setContextClassLoader(Thread.currentThread().getContextClassLoader());
        return thread;
    }

    static void runAndLogFailure(Runnable task) {
        try {
            task.run();
        } catch (Throwable thrown) {
            AsyncLogger.LOG.warn("A task on " + Thread.currentThread().getName() + " threw", thrown);
        }
    }

    @Override
    public String toString() {
        return name;
    }

    private final class OneShotTask implements Runnable, Disposable {

        private final Runnable task;
        /** The scheduler's monitor guards this field, because the task may start before {@code schedule} sets it. */
        private @Nullable Future<?> future;

        OneShotTask(Runnable task) {
            this.task = task;
        }

        @Override
        public void run() {
            cancel(this);
            OnDemandThreadScheduler.runAndLogFailure(task);
            if (!retained.getAsBoolean()) {
                endIfIdle();
            }
        }

        @Override
        public void dispose() {
            cancel(this);
            stopThreadIfUnused();
        }

        private Future<?> future() {
            synchronized (OnDemandThreadScheduler.this) {
                return Objects.requireNonNull(future, "scheduled");
            }
        }
    }

    private static final class NonBlockingThread extends Thread implements NonBlocking {

        private final OnDemandThreadScheduler owner;

        NonBlockingThread(OnDemandThreadScheduler owner, Runnable body, String name) {
            super(null, body, name, 0, false);
            this.owner = owner;
        }
    }
}
