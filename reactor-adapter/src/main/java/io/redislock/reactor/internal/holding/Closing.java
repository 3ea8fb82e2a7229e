package io.redislock.reactor.internal.holding;

import io.redislock.reactor.internal.operator.MonoSignalOn;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * How far closing has come, and what it waits for.
 *
 * <pre>
 *   open ---- draining: until only leaders are left ---- closed: until nothing is under way ---- over
 * </pre>
 */
public final class Closing {

    private final Time time;
    private final Count work = new Count();
    private final Count underWay = new Count();
    private final Sinks.Empty<Void> whenOver = Sinks.empty();
    private volatile boolean draining;
    private volatile boolean closed;
    private volatile boolean over;

    public Closing(Time time) {
        this.time = time;
    }

    /** Something begins that closing must wait for, until {@link #end}. */
    public void begin() {
        underWay.up();
    }

    public void end() {
        underWay.down();
    }

    /** Something begins that draining must wait for, until {@link #workEnded}. */
    public void workBegun() {
        work.up();
    }

    public void workEnded() {
        work.down();
    }

    /** Runs something when a command without an answer is over. Closing waits for it if the command may have run. */
    public void whenOver(StoreFailure failure, Runnable then) {
        if (failure.outcomeUnknown()) {
            begin();
        }
        failure.over().subscribe(null, null, () -> {
            then.run();
            if (failure.outcomeUnknown()) {
                end();
            }
        });
    }

    /** @param nested whether the lock is wanted by work that already runs under a lock */
    public boolean refusesLock(boolean nested) {
        return closed || draining && !nested;
    }

    /**
     * Fails a call that is refused. A leader's new job fails only after the term: the error would cancel the jobs that
     * are still running, and an empty result would pass for success.
     *
     * @param term {@code null} unless the call is a leader's job. It may be on other locks, which stay open.
     */
    public <T> Mono<T> refusal(@Nullable WorkScope term, Throwable error) {
        return term == null ? Mono.error(error)
                : new MonoSignalOn<>(term.lockEnded().or(whenOver.asMono()), time.threads()).then(Mono.error(error));
    }

    /** Whether nothing new may begin. */
    public boolean isClosed() {
        return closed;
    }

    /** Whether the time for closing is up as well. */
    boolean isOver() {
        return over;
    }

    /**
     * Goes through the phases. To be subscribed to once.
     *
     * @param dismiss ends what the phase that has just begun no longer allows
     */
    public Mono<Void> close(Duration drainTimeout, Duration closeTimeout, Runnable dismiss) {
        Mono<Void> drained = drainTimeout.isZero() ? Mono.empty() : Mono.defer(() -> {
            draining = true;
            dismiss.run();
            return work.zero(drainTimeout);
        });
        return drained.then(Mono.defer(() -> {
            closed = true;
            dismiss.run();
            return underWay.zero(closeTimeout);
        })).doOnTerminate(() -> {
            over = true;
            whenOver.tryEmitEmpty();
        });
    }

    private final class Count {

        /** One more than is counted, until zero is awaited. */
        private final AtomicInteger count = new AtomicInteger(1);
        private final Sinks.Empty<Void> zero = Sinks.empty();

        void up() {
            count.incrementAndGet();
        }

        void down() {
            if (count.decrementAndGet() == 0) {
                zero.tryEmitEmpty();
            }
        }

        Mono<Void> zero(Duration atMost) {
            down();
            // Empty signals only, so nothing can be lost by the race.
            return Mono.firstWithSignal(zero.asMono(), time.delay(atMost).then());
        }
    }
}
