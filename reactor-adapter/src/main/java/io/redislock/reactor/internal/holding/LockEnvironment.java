package io.redislock.reactor.internal.holding;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoSignalOn;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.CallerSignals;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * What every lock of one {@code ReactiveRedisLocks} shares.
 *
 * @param scheduler where signals are delivered; {@code null} for the thread on which they arise
 * @param listener never throws
 * @param fencingRetention how long the last fencing token of a key is kept, at least
 */
public record LockEnvironment(LockStore store, OwnerTokens tokens, Time clock, @Nullable Scheduler scheduler,
        LockListener listener, Duration fencingRetention, LeaseEvents events, Closing closing, Deadlines deadlines,
        Notes notes, Batches batches, Admission admission) {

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
        if (!clock.threads().tryHere(key.name(), code)) {
            signalElsewhere(code);
        }
    }

    /** As {@link #signal}, for code that must not queue behind a burst of results. It leaves only the timer. */
    public void signalPromptly(Runnable code) {
        if (clock.threads().isTimer()) {
            signalElsewhere(code);
        } else {
            code.run();
        }
    }

    /** As {@link #signal}, for a call that has given up its slot. It counts as pending while it waits for a thread. */
    void deliver(LockKey key, Runnable result) {
        if (!clock.threads().tryHere(key.name(), result)) {
            deliverElsewhere(result);
        }
    }

    void deliverElsewhere(Runnable result) {
        Admission.Slot slot = admission.admitResult();
        signalElsewhere(() -> {
            admission.end(slot);
            result.run();
        });
    }

    /** Closing waits for it. */
    private void signalElsewhere(Runnable code) {
        closing.begin();
        clock.threads().elsewhere(() -> {
            Steps.run(code);
            closing.end();
        });
    }

    /** Runs a task of the engine on the timer's thread, at once. Closing waits for it. */
    void onTimer(Runnable task) {
        closing.begin();
        Runnable counted = () -> {
            Steps.run(task);
            closing.end();
        };
        try {
            clock.timers().schedule(counted);
        } catch (RejectedExecutionException shutDown) {
            counted.run();
        }
    }

    /** Tells what is left of a timeout that begins now. */
    public Supplier<Duration> countdown(Duration timeout) {
        long startNanos = clock.nanoTime();
        return () -> timeout.minusNanos(clock.nanoTime() - startNanos);
    }

    /**
     * Sends a command. The thread may be that of another caller; with Reactor's automatic propagation it gets what this
     * one's context says, so that the command belongs to the right trace.
     */
    public static <T> void send(Mono<T> command, CoreSubscriber<T> subscriber) {
        command.contextWrite(same -> same).subscribe(subscriber);
    }

    /**
     * What the commands of a lease need for its fencing token; {@code null} if it has none. The last token is kept for
     * at least twice the longest time that the lease may last, so that it outlives the lease. A leader has no such
     * limit, and relies on its renewals to keep the token.
     */
    public @Nullable Fencing fencing(LockOptions options, Duration expiry, long token, ContextView acquisition) {
        if (!options.isFenced()) {
            return null;
        }
        Duration longest = options.maxHold()
                .filter(maxHold -> maxHold.compareTo(expiry) > 0 && !WorkScope.isTerm(acquisition))
                .orElse(expiry);
        Duration twice = longest.multipliedBy(2);
        return new Fencing(token, twice.compareTo(fencingRetention) > 0 ? twice : fencingRetention);
    }
}
