package io.redislock.reactor.internal.holding;

import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * Tracks the phase of closing that a {@code ReactiveRedisLocks} is in, and counts the operations that each phase waits
 * for. The phases are:
 * <ol>
 * <li><i>Open.</i> Calls are accepted.
 * <li><i>Draining.</i> Only work that already runs under a lock may acquire further locks. The phase ends when all
 *     locks are released, or at the drain timeout. It does not wait for the lock of an elected leader
 *     ({@code whileLeader}), because a leader's work does not end by itself.
 * <li><i>Closed.</i> All new calls fail. The phase ends when no operation is under way, or at the close timeout.
 * <li><i>Terminated.</i> Nothing is waited for or retried any longer.
 * </ol>
 */
public final class ShutdownPhaseTracker {

    private final TimeSource time;
    private final PendingCounter drainBlockers = new PendingCounter();
    private final PendingCounter closeBlockers = new PendingCounter();
    private final Sinks.Empty<Void> termination = Sinks.empty();
    private volatile boolean draining;
    private volatile boolean closed;
    private volatile boolean terminated;

    public ShutdownPhaseTracker(TimeSource time) {
        this.time = time;
    }

    /** Makes closing wait until the returned operation is marked as done, or until the close timeout has passed. */
    public PendingOperation delayClose() {
        return new PendingOperation(this);
    }

    /**
     * Makes the drain (the first phase of closing, in which running work may finish) wait until the returned operation
     * is marked as done, or until the drain timeout has passed.
     */
    PendingOperation delayDrain() {
        return new PendingOperation(drainBlockers);
    }

    /**
     * Runs a cleanup for a command that failed but may have run, such as a release after an acquire command has timed
     * out. The cleanup is delayed until it can no longer overtake that command. The library's shutdown waits for the
     * cleanup to run. If the command is known to have had no effect, the cleanup is skipped.
     */
    public void cleanUpWhenFailedCommandSettles(StoreFailure failure, Runnable action) {
        Runnable done = failure.outcomeUnknown() ? delayClose()::markDone : () -> { };
        failure.over().subscribe(null, null, () -> {
            action.run();
            done.run();
        });
    }

    /**
     * Returns whether an acquisition must fail because the {@code ReactiveRedisLocks} is closing. In the first phase of
     * closing (the drain), running work may finish, so work that runs under a lock may still acquire further locks. All
     * other acquisitions fail. After that phase, every acquisition fails.
     *
     * @param nested whether the acquisition comes from work that is already running under a lock
     */
    public boolean mustRejectAcquisition(boolean nested) {
        return closed || draining && !nested;
    }

    /**
     * Delays the error of a lock call that an elected leader ({@code whileLeader}) makes during shutdown. The returned
     * {@code Mono} fails with {@code error} when the leadership ends or the shutdown finishes, whichever comes first.
     *
     * <p>An immediate error would fail the leader's whole pipeline. Reactor would then cancel the leader's other
     * running tasks, which could still have finished. Completing empty is no alternative, because the caller would take
     * that for success.
     *
     * @param term signals the end of the leadership
     */
    public <T> Mono<T> failAfterLeaderTerm(WorkScope term, Throwable error) {
        // The leader may have been elected through a second ReactiveRedisLocks, which stays open. The leadership may
        // then never end, so also emit the error when this shutdown finishes.
        return new MonoLosslessPublishOn<>(term.whenLockEnded().or(termination.asMono()),
                time.applicationCodeExecutor())
                .then(Mono.error(error));
    }

    /**
     * Returns whether closing has reached the phase in which all new calls fail, even those from work that is already
     * running under a lock.
     */
    public boolean isClosed() {
        return closed;
    }

    /** Returns whether closing has finished, because all operations have ended or the close timeout has passed. */
    boolean isTerminated() {
        return terminated;
    }

    /**
     * Returns a {@code Mono} that shuts down in two phases, and then completes. It must be subscribed to only once.
     *
     * <p>In the first phase, the drain, new acquisitions fail, but code that already runs under a lock may finish and
     * take further locks. A drain timeout of zero skips this phase. In the second phase, all new calls fail, and the
     * shutdown waits for operations that are under way, such as releases.
     *
     * @param onPhaseStart called at the start of each phase, to end the calls and leases that the phase no longer
     *     allows
     */
    public Mono<Void> drainAndClose(Duration drainTimeout, Duration closeTimeout, Runnable onPhaseStart) {
        Mono<Void> drained = drainTimeout.isZero() ? Mono.empty() : Mono.defer(() -> {
            draining = true;
            onPhaseStart.run();
            return drainBlockers.awaitZero(drainTimeout);
        });
        return drained.then(Mono.defer(() -> {
            closed = true;
            onPhaseStart.run();
            return closeBlockers.awaitZero(closeTimeout);
        })).doOnTerminate(() -> {
            terminated = true;
            termination.tryEmitEmpty();
        });
    }

    /**
     * An operation that the shutdown of a {@code ReactiveRedisLocks} waits for. The operation lasts from the creation
     * of this object until {@link #markDone} is called.
     *
     * <p>Objects that are created for every lock extend this class. Keeping a separate {@code PendingOperation} in a
     * field would cost one more allocation per lock.
     */
    @SuppressWarnings("this-escape")
    public static class PendingOperation {

        private static final AtomicReferenceFieldUpdater<PendingOperation, PendingCounter> COUNTED_IN =
                AtomicReferenceFieldUpdater.newUpdater(PendingOperation.class, PendingCounter.class, "countedIn");

        private volatile @Nullable PendingCounter countedIn;

        protected PendingOperation(ShutdownPhaseTracker shutdown) {
            this(shutdown.closeBlockers);
        }

        private PendingOperation(PendingCounter count) {
            count.pending.incrementAndGet();
            // The compiler's "this-escape" warning about this line is suppressed. The field updater only writes a
            // field, so no other code sees the half-constructed object.
            COUNTED_IN.lazySet(this, count);
        }

        /**
         * Marks this operation as done, so that the shutdown no longer waits for it. If the shutdown was waiting for
         * nothing else, its next step runs on the current thread. Calling this method again does nothing.
         */
        public final void markDone() {
            PendingCounter count = COUNTED_IN.getAndSet(this, null);
            if (count != null) {
                count.decrement();
            }
        }

        protected final boolean isDone() {
            return countedIn == null;
        }
    }

    private final class PendingCounter {

        /**
         * The number of pending operations, plus one until {@link #awaitZero} is called. The extra one keeps the count
         * from reaching zero before closing has begun to wait.
         */
        private final AtomicInteger pending = new AtomicInteger(1);
        private final Sinks.Empty<Void> reachedZero = Sinks.empty();

        void decrement() {
            if (pending.decrementAndGet() == 0) {
                reachedZero.tryEmitEmpty();
            }
        }

        Mono<Void> awaitZero(Duration timeout) {
            decrement();
            // firstWithSignal can drop a value when its sources race. That is harmless here, because both Monos are
            // empty.
            return Mono.firstWithSignal(reachedZero.asMono(), time.delay(timeout).then());
        }
    }
}
