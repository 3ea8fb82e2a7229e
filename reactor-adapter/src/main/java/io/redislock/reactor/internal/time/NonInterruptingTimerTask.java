package io.redislock.reactor.internal.time;

import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;

/**
 * A scheduled task that can be cancelled only until it starts. Disposing a plain Reactor task after it has started
 * would interrupt its thread, which by then may be running the application's code.
 */
final class NonInterruptingTimerTask implements Disposable {

    private final AtomicBoolean startedOrCancelled = new AtomicBoolean();
    private final Disposable scheduled;

    NonInterruptingTimerTask(Scheduler scheduler, Runnable task, Duration delay) {
        this.scheduled = schedule(scheduler, () -> {
            if (startedOrCancelled.compareAndSet(false, true)) {
                task.run();
            }
        }, delay);
    }

    /**
     * Drops a rejected task silently. A rejection happens only in tests, when the scheduler has just been disposed,
     * which would also have dropped a task that was scheduled a moment earlier.
     */
    private static Disposable schedule(Scheduler scheduler, Runnable task, Duration delay) {
        try {
            return scheduler.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException disposed) {
            return Disposables.disposed();
        }
    }

    @Override
    public void dispose() {
        if (startedOrCancelled.compareAndSet(false, true)) {
            scheduled.dispose();
        }
    }

    @Override
    public boolean isDisposed() {
        return startedOrCancelled.get();
    }
}
