package io.redislock.reactor.internal.thread;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Objects;
import java.util.concurrent.Future;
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
 * {@code retained} is false. The scheduler never rejects a task, and disposing a task never interrupts it.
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

    private static final long UNUSED_PERIOD = 1;

    private final String name;
    private final boolean mayBlock;
    private final BooleanSupplier retained;
    @GuardedBy("this")
    private @Nullable ScheduledThreadPoolExecutor executor;

    OnDemandThreadScheduler(String name, boolean mayBlock, BooleanSupplier retained) {
        this.name = name;
        this.mayBlock = mayBlock;
        this.retained = retained;
    }

    @Override
    public Disposable schedule(Runnable task) {
        return schedule(task, 0, TimeUnit.NANOSECONDS);
    }

    @Override
    public synchronized Disposable schedule(Runnable task, long delay, TimeUnit unit) {
        if (executor == null) {
            executor = new ScheduledThreadPoolExecutor(1, loop -> newThread("", loop));
            executor.setRemoveOnCancelPolicy(true);
        }
        OneShotTask oneShot = new OneShotTask(task);
        // The task may serve many callers, so it must stay out of the current caller's trace. Tracing agents pass that
        // trace on to one-time tasks, but not to periodic tasks. So schedule the task as periodic; it cancels itself on
        // its first run.
        oneShot.future = executor.scheduleWithFixedDelay(oneShot, delay, UNUSED_PERIOD, unit);
        return oneShot;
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
                    schedule(() -> { });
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
            // The logger is not in a static field, because AsyncLogger has this class in one, and static initializers
            // that need each other can deadlock. Operators filter logs by the name, so it must not change.
            AsyncLogger.of("io.redislock.reactor.internal.time.LibraryThreads")
                    .warn("A task on " + Thread.currentThread().getName() + " threw", thrown);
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
