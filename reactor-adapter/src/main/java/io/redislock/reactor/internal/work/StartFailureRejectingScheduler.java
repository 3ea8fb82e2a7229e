package io.redislock.reactor.internal.work;

import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;

/** Reports a thread that cannot start as a rejection. Reactor would throw the error, and the call would never end. */
record StartFailureRejectingScheduler(Scheduler scheduler) implements Scheduler {

    @Override
    public Disposable schedule(Runnable task) {
        // The scheduler may have queued the task before it failed to start a thread.
        AtomicBoolean claimed = new AtomicBoolean();
        try {
            return scheduler.schedule(() -> {
                if (claimed.compareAndSet(false, true)) {
                    task.run();
                }
            });
        } catch (OutOfMemoryError noMoreThreads) {
            if (claimed.compareAndSet(false, true)) {
                throw new RejectedExecutionException(scheduler + " cannot start a thread", noMoreThreads);
            }
            return Disposables.disposed();
        }
    }

    @Override
    public Worker createWorker() {
        return scheduler.createWorker();
    }
}
