package io.redislock.reactor.internal.holding;

import io.redislock.reactor.internal.operator.MonoSignalOn;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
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

    /** Makes closing wait until the result is done, or the close timeout is over. */
    public Pending delayClose() {
        return new Pending(this);
    }

    /** Makes draining wait until the result is done, or the drain timeout is over. */
    Pending delayDrain() {
        return new Pending(work);
    }

    /** Runs something when a command without an answer is over. Closing waits for it if the command may have run. */
    public void whenOver(StoreFailure failure, Runnable then) {
        Runnable done = failure.outcomeUnknown() ? delayClose()::done : () -> { };
        failure.over().subscribe(null, null, () -> {
            then.run();
            done.run();
        });
    }

    /** @param nested whether the lock is wanted by work that already runs under a lock */
    public boolean refusesLock(boolean nested) {
        return closed || draining && !nested;
    }

    /**
     * Fails a leader's new job that is refused, but only after the term: the error would cancel the jobs that
     * are still running, and an empty result would pass for success.
     *
     * @param term may be on other locks, which stay open.
     */
    public <T> Mono<T> refusal(WorkScope term, Throwable error) {
        return new MonoSignalOn<>(term.lockEnded().or(whenOver.asMono()), time.threads()).then(Mono.error(error));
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

    /** Something that closing waits for, from its creation. What exists once per lock extends it to save an object. */
    @SuppressWarnings("this-escape") // to a field updater, which only sets the field
    public static class Pending {

        private static final AtomicReferenceFieldUpdater<Pending, Count> COUNTED_IN =
                AtomicReferenceFieldUpdater.newUpdater(Pending.class, Count.class, "countedIn");

        private volatile @Nullable Count countedIn;

        protected Pending(Closing closing) {
            this(closing.underWay);
        }

        private Pending(Count count) {
            count.pending.incrementAndGet();
            COUNTED_IN.lazySet(this, count);
        }

        /** Ends the wait, which may close the locks on this thread. Further calls do nothing. */
        public final void done() {
            Count count = COUNTED_IN.getAndSet(this, null);
            if (count != null) {
                count.down();
            }
        }

        protected final boolean isDone() {
            return countedIn == null;
        }
    }

    private final class Count {

        /** One more than is counted, until zero is awaited. */
        private final AtomicInteger pending = new AtomicInteger(1);
        private final Sinks.Empty<Void> zero = Sinks.empty();

        void down() {
            if (pending.decrementAndGet() == 0) {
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
