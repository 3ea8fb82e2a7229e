package io.redislock.reactor.internal.holding;

import io.redislock.LockListener;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoSignalOn;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.store.Outages;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.CallerSignals;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;

/**
 * Chooses the thread for each call into the application's subscribers and listeners. The present thread is used, unless
 * it is the timer or an event loop that has used up its budget. Closing waits for whatever is moved to another thread.
 *
 * @param scheduler where results are delivered; {@code null} for the thread on which they arise
 * @param listener never throws; to be called from code that one of the methods runs
 */
public record Signals(Time time, @Nullable Scheduler scheduler, LockListener listener, Outages outages, Closing closing,
        Admission admission) {

    /** The outcome of a release, which {@link #deliver} has already moved. A scheduler that rejects it means false. */
    public Mono<Boolean> released(Mono<Boolean> outcome) {
        Mono<Boolean> published = CallerSignals.publishedOn(scheduler, outcome);
        return scheduler == null ? published : published.onErrorReturn(false);
    }

    /**
     * A call whose result needs no owner, delivered as by {@link #deliver} and then on the configured scheduler. For
     * others, see {@code MonoDiscardOnCancel}.
     */
    public <T> Mono<T> scheduled(LockKey key, Mono<T> signals) {
        return CallerSignals.publishedOn(scheduler, new MonoSignalOn<>(signals, outcome -> deliver(key, outcome)));
    }

    /** The same for a call whose result needs an owner. */
    public <T> Mono<T> detached(LockKey key, Supplier<? extends MonoDiscardOnCancel.Source<T>> sources) {
        return CallerSignals.of(scheduler, key.name(),
                on -> new MonoDiscardOnCancel<>(sources, outcome -> deliver(key, outcome), on));
    }

    /** Runs code that calls a subscriber or listener: on the present thread, unless that cannot spare the time. */
    public void signal(LockKey key, Runnable code) {
        if (!time.threads().tryHere(key.name(), code)) {
            signalElsewhere(code);
        }
    }

    /** As {@link #signal}, for code that must not queue behind a burst of results. It leaves only the timer. */
    public void signalPromptly(Runnable code) {
        if (time.threads().isTimer()) {
            signalElsewhere(code);
        } else {
            code.run();
        }
    }

    /** As {@link #signal}, for a call that has given up its slot. It counts as pending while it waits for a thread. */
    void deliver(LockKey key, Runnable result) {
        if (!time.threads().tryHere(key.name(), result)) {
            deliverElsewhere(result);
        }
    }

    public void deliverElsewhere(Runnable result) {
        Admission.Slot slot = admission.admitResult();
        signalElsewhere(() -> {
            admission.end(slot);
            result.run();
        });
    }

    private void signalElsewhere(Runnable code) {
        time.threads().elsewhere(delayingClose(code));
    }

    /** Runs a task of the engine on the timer for the ends of leases, at once. */
    void onExpiryTimer(Runnable task) {
        Runnable counted = delayingClose(task);
        try {
            time.scheduleLoss(counted);
        } catch (RejectedExecutionException shutDown) {
            counted.run();
        }
    }

    private Runnable delayingClose(Runnable task) {
        Closing.Pending pending = closing.delayClose();
        return () -> {
            Steps.run(task);
            pending.done();
        };
    }
}
