package io.redislock.reactor.internal.holding;

import io.redislock.LockListener;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;

/**
 * Chooses the thread that calls the application's subscribers and listeners, so that slow application code cannot delay
 * other locks.
 *
 * <p>Normally the current thread makes the call. A thread pool makes it instead in two cases:
 * <ul>
 *   <li>The current thread runs the library's timers.
 *   <li>The current thread is an event loop that has already spent too long in application code during this iteration.
 * </ul>
 *
 * <p>Closing the {@code ReactiveRedisLocks} waits for the calls that were passed to the pool.
 *
 * <p>The application may also configure a scheduler for its results. The thread chosen above then normally passes each
 * result on to that scheduler, which calls the subscriber.
 *
 * @param scheduler the application's scheduler for results, or {@code null} if none is configured
 * @param listener one listener that notifies all of the application's listeners and never throws. It may be slow, so
 *     call it only through a method that chooses the thread, such as {@link #runHereOrOffload}.
 */
public record CallbackThreadChooser(TimeSource time, @Nullable Scheduler scheduler, LockListener listener,
        OutageReporter outages, ShutdownPhaseTracker shutdown, AdmissionControl admission) {

    /**
     * Publishes the result of a lock release on the configured scheduler, if there is one. Emits false if the scheduler
     * rejects the task.
     *
     * <p>Without a scheduler, this method does not switch threads. No switch is needed, because the code that releases
     * the lock has already moved the result off any timer thread or busy event loop.
     */
    public Mono<Boolean> publishReleaseOnScheduler(Mono<Boolean> outcome) {
        Mono<Boolean> published = ThreadLocalRestoringSubscriber.publishInCallerContext(scheduler, outcome);
        return scheduler == null ? published : published.onErrorReturn(false);
    }

    /**
     * Publishes a result on the configured scheduler, if there is one. With or without a scheduler, the result is first
     * moved off a timer thread or a busy event loop, so that the subscriber cannot hold up that thread.
     *
     * <p>The result is dropped if the subscriber has cancelled. For a result that must not be dropped, such as a lock,
     * use {@link #publishOrReleaseIfCancelled}.
     */
    public <T> Mono<T> publishOnScheduler(LockKey key, Mono<T> signals) {
        return ThreadLocalRestoringSubscriber.publishInCallerContext(scheduler,
                new MonoLosslessPublishOn<>(signals, outcome -> deliverHereOrOffload(key, outcome)));
    }

    /**
     * Like {@link #publishOnScheduler}, but for a result that must not be dropped, such as a lock. If the subscriber
     * has cancelled, the result is released.
     */
    public <T> Mono<T> publishOrReleaseIfCancelled(LockKey key,
            Supplier<? extends MonoDiscardOnCancel.Source<T>> sources) {
        return ThreadLocalRestoringSubscriber.deferInCallerContext(scheduler, key.name(),
                on -> new MonoDiscardOnCancel<>(sources, outcome -> deliverHereOrOffload(key, outcome), on));
    }

    /**
     * Runs code that calls a subscriber or listener. The code runs on the current thread, unless that is a timer thread
     * or an event loop that has used up its time budget, in which case it moves to another thread.
     */
    public void runHereOrOffload(LockKey key, Runnable code) {
        if (!time.applicationCodeExecutor().tryRunOnCurrentThread(key.name(), code)) {
            runOnOtherThread(code);
        }
    }

    /**
     * Runs code on the current thread, or on another thread if called on a timer thread. Unlike
     * {@link #runHereOrOffload}, this never moves code off an overloaded event loop, because moved code may have to
     * wait behind many other callers' results.
     */
    public void runOffTimerThread(Runnable code) {
        if (time.applicationCodeExecutor().isOnTimerThread()) {
            runOnOtherThread(code);
        } else {
            code.run();
        }
    }

    /**
     * Delivers a call's result to the application, normally on the current thread. Timer threads, and event loops that
     * have spent too long in application code, pass the result to a thread pool instead.
     */
    void deliverHereOrOffload(LockKey key, Runnable result) {
        if (!time.applicationCodeExecutor().tryRunOnCurrentThread(key.name(), result)) {
            deliverOnOtherThread(result);
        }
    }

    public void deliverOnOtherThread(Runnable result) {
        // While the result waits for a thread, it counts toward maxPending, the limit on unfinished calls. The library
        // therefore refuses new calls when undelivered results pile up.
        AdmissionControl.PendingCallCategory slot = admission.countUndeliveredResultAsPending();
        runOnOtherThread(() -> {
            admission.releaseSlot(slot);
            result.run();
        });
    }

    private void runOnOtherThread(Runnable code) {
        time.applicationCodeExecutor().runOnOtherThread(delayCloseUntilRun(code));
    }

    /**
     * Runs an internal task without delay on the timer thread that ends leases and announces losses, or on the current
     * thread if that timer has been shut down.
     */
    void runOnExpiryTimer(Runnable task) {
        Runnable counted = delayCloseUntilRun(task);
        try {
            time.scheduleLossAnnouncement(counted);
        } catch (RejectedExecutionException shutDown) {
            counted.run();
        }
    }

    private Runnable delayCloseUntilRun(Runnable task) {
        ShutdownPhaseTracker.PendingOperation pending = shutdown.delayClose();
        return () -> {
            Steps.run(task);
            pending.markDone();
        };
    }
}
