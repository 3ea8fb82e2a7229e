package io.redislock.reactor.internal.time;

import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;

/**
 * A scheduled task that can be cancelled until it starts. Disposing one of Reactor's own after that would interrupt
 * its thread, which by then may be running a caller's code.
 */
final class Timer implements Disposable {

    private final AtomicBoolean settled = new AtomicBoolean();
    private final Disposable scheduled;

    Timer(Scheduler scheduler, Runnable task, Duration in) {
        this.scheduled = schedule(scheduler, () -> {
            if (settled.compareAndSet(false, true)) {
                task.run();
            }
        }, in);
    }

    /**
     * Only Reactor's schedulers reject a task, when a test disposes them at this very moment. The task is dropped with
     * those that were scheduled just before, so that no caller has to handle the case.
     */
    private static Disposable schedule(Scheduler scheduler, Runnable task, Duration in) {
        try {
            return scheduler.schedule(task, in.toNanos(), TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException disposed) {
            return Disposables.disposed();
        }
    }

    @Override
    public void dispose() {
        if (settled.compareAndSet(false, true)) {
            scheduled.dispose();
        }
    }

    @Override
    public boolean isDisposed() {
        return settled.get();
    }
}
