package io.redislock.reactor.internal.callbacks;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.thread.Caller;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.thread.Refusals;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * Chooses the thread that calls the application's subscribers and listeners, so that slow application code cannot delay
 * other locks. That is the current thread, unless it is a timer thread, a {@link CallingThread} or an event loop that
 * has used up its time budget. The code is then <i>offloaded</i> to a thread pool, and closing waits for it. Results
 * are also offloaded while they need more than one thread, but listeners are not, so that they keep their order.
 * The outcome of a request's release normally returns to that request's own event loop instead.
 *
 * <p>A listener may be slow, so call one only through a method such as {@link #runHereOrOffload}.
 */
public final class CallbackThreadChooser {

    private final TimeSource time;
    private final @Nullable Scheduler scheduler;
    private final ShutdownPhaseTracker shutdown;
    private final AdmissionControl admission;
    private final Refusals refusals;

    /** @param scheduler the application's scheduler, to which the chosen thread normally passes each result */
    public CallbackThreadChooser(TimeSource time, @Nullable Scheduler scheduler, ShutdownPhaseTracker shutdown,
            AdmissionControl admission) {
        this.time = time;
        this.scheduler = scheduler;
        this.shutdown = shutdown;
        this.admission = admission;
        // Closing waits for postponed refusals, because a batch's fallbacks may follow. A loop uses up its timeout.
        this.refusals = new Refusals(
                signal -> time.applicationCodeExecutor().runAfterCallerHasReturned(delayCloseUntilRun(signal)),
                time::nanoTime);
    }

    /**
     * Emits false if the scheduler rejects the task. It need not offload, because the release has already chosen the
     * thread for its outcome.
     */
    public Mono<Boolean> publishReleaseOnScheduler(Mono<Boolean> outcome) {
        Mono<Boolean> published = ThreadLocalRestoringSubscriber.publishInCallerContext(scheduler, outcome);
        return scheduler == null ? published : published.onErrorReturn(false);
    }

    /**
     * Offloads the result if necessary, with or without a scheduler. The result is dropped if the subscriber has
     * cancelled, so a lock needs {@link #publishOrReleaseIfCancelled}.
     */
    public <T> Mono<T> publishOnScheduler(LockKey key, Mono<T> signals) {
        return ThreadLocalRestoringSubscriber.publishInCallerContext(scheduler, refusals, caller ->
                new MonoLosslessPublishOn<>(signals, outcome -> deliverHereOrOffload(key, false, caller, outcome)));
    }

    public <T> Mono<T> publishOrReleaseIfCancelled(LockKey key,
            Supplier<? extends MonoDiscardOnCancel.Source<T>> sources) {
        return ThreadLocalRestoringSubscriber.deferInCallerContext(scheduler, refusals, key.name(),
                (on, subscriber) -> new MonoDiscardOnCancel<>(sources, deliveryToCurrentCaller(key, subscriber), on));
    }

    /** A reentrant call has its lock at once. On another thread, the calls that follow it would not count as nested. */
    private Executor deliveryToCurrentCaller(LockKey key, ThreadLocalRestoringSubscriber<?> subscriber) {
        CallingThread caller = CallingThread.current();
        Executor usual = outcome -> deliverHereOrOffload(key, subscriber.isAwaited(), subscriber::findCaller, outcome);
        return caller == null ? usual : outcome -> {
            if (caller == CallingThread.current()) {
                outcome.run();
            } else {
                usual.execute(outcome);
            }
        };
    }

    public void runHereOrOffload(LockKey key, Runnable code) {
        time.applicationCodeExecutor().runHereOrOffload(key.name(), code, this::runOnOtherThread);
    }

    /** Never offloads from an event loop, because offloaded code may have to wait behind many other calls' results. */
    public void runOffTimerThread(Runnable code) {
        if (time.applicationCodeExecutor().isOnTimerThread()) {
            runOnOtherThread(code);
        } else {
            code.run();
        }
    }

    /**
     * A result that its caller's thread awaits does not move for more processors. Reentrant calls would race with each
     * other, and a wake-up could queue behind the very threads that wait for it.
     */
    private void deliverHereOrOffload(LockKey key, boolean awaited, Supplier<Caller> caller, Runnable result) {
        Executor offload = moved -> deliverOnOtherThread(caller, moved);
        if (scheduler == null && !awaited) {
            time.applicationCodeExecutor().deliver(key.name(), result, offload);
        } else {
            time.applicationCodeExecutor().runHereOrOffload(key.name(), result, offload);
        }
    }

    /** Delivers the outcome of a release, which the result of the work follows. */
    public void reportThenDeliver(LockKey key, ContextView context, Deadlines deadlines, Supplier<Caller> caller,
            Runnable report, Runnable result) {
        boolean reported = time.applicationCodeExecutor().tryRunOnCurrentThread(key.name(), report);
        boolean awaited = CallingThread.awaits(context);
        // The enclosing lock of a nested call would be held while the result waits for the request's loop.
        EnclosingRequest request = reported && !awaited && scheduler == null && WorkScope.current(context) == null
                ? EnclosingRequest.of(context) : null;
        if (request == null) {
            deliverHereOrOffload(key, awaited, caller, reported ? result : inOrder(report, result));
            return;
        }
        Runnable counted = delayCloseUntilRun(result);
        if (!request.tryDeliver(counted, deadlines, late -> deliverOnOtherThread(caller, late))) {
            deliverHereOrOffload(key, false, caller, counted);
        }
    }

    public void reportThenDeliverOnOtherThread(Runnable report, Runnable result) {
        deliverOnOtherThread(() -> Caller.NONE, inOrder(report, result));
    }

    private static Runnable inOrder(Runnable report, Runnable result) {
        return () -> {
            report.run();
            result.run();
        };
    }

    public void deliverOnOtherThread(Supplier<Caller> caller, Runnable result) {
        // The waiting result counts toward maxPending, so that new calls are refused when results pile up.
        AdmissionControl.PendingCallCategory slot = admission.countUndeliveredResult();
        time.applicationCodeExecutor().runOnOtherThread(caller, delayCloseUntilRun(() -> {
            admission.releaseSlot(slot);
            result.run();
        }));
    }

    private void runOnOtherThread(Runnable code) {
        time.applicationCodeExecutor().runOnOtherThread(delayCloseUntilRun(code));
    }

    /** Runs the task on the current thread if the timer has been shut down. */
    public void runOnExpiryTimer(Runnable task) {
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
