package io.redislock.reactor.internal.closing;

import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.LeaderTerm;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * Tracks the phase of closing, and counts the operations that each phase waits for:
 * <ol>
 *   <li><i>Open.</i> Calls are accepted.
 *   <li><i>Draining.</i> Only nested calls may acquire locks. The phase ends when all locks are released, or at the
 *       drain timeout. It does not wait for a leader's lock, because a leader's work does not end by itself. It
 *       waits for a bare handle only if the application has set that timeout, because the handle may be abandoned.
 *       A batch under {@code Mono.usingWhen} may have begun an item just before the timeout, and is refused the next.
 *       So that this item can finish, the phase then borrows up to half of the close timeout.
 *   <li><i>Closed.</i> All new calls fail. The phase ends when no operation is under way, or at the close timeout.
 *   <li><i>Terminated.</i> Nothing is waited for or retried any longer.
 * </ol>
 */
public final class ShutdownPhaseTracker {

    private final TimeSource time;
    private final boolean drainsBareHandles;
    private final PendingCounter drainBlockers = new PendingCounter();
    private final PendingCounter closeBlockers = new PendingCounter();
    private final Sinks.Empty<Void> termination = Sinks.empty();
    private final AwaitedUsingWhens usingWhens = new AwaitedUsingWhens();
    private volatile boolean draining;
    private volatile boolean closed;
    private volatile boolean terminated;

    public ShutdownPhaseTracker(TimeSource time, boolean drainsBareHandles) {
        this.time = time;
        this.drainsBareHandles = drainsBareHandles;
    }

    public boolean drainsBareHandles() {
        return drainsBareHandles;
    }

    public AwaitedUsingWhens usingWhens() {
        return usingWhens;
    }

    public PendingOperation delayClose() {
        return new PendingOperation(this);
    }

    public PendingOperation delayDrain() {
        return new PendingOperation(drainBlockers);
    }

    /**
     * Runs a cleanup, such as the release after a timed-out attempt, once it can no longer overtake the failed command.
     * Closing waits for it. If the command is known to have had no effect, the cleanup is skipped.
     */
    public void cleanUpWhenSettled(StoreFailure failure, Runnable action) {
        Runnable done = failure.outcomeUnknown() ? delayClose()::markDone : () -> { };
        failure.over().subscribe(null, null, () -> {
            action.run();
            done.run();
        });
    }

    public boolean mustRejectAcquisition(boolean nested) {
        return closed || draining && !nested;
    }

    /**
     * Delays the error of a call that a leader makes during closing, until its term ends or closing finishes. An
     * immediate error would fail the leader's whole pipeline, and so cancel its other tasks, which could still have
     * finished. Completing empty is no alternative, because the caller would take that for success.
     */
    public <T> Mono<T> failAfterLeaderTerm(LeaderTerm term, Throwable error) {
        // The term may never end if the leader was elected through another ReactiveRedisLocks, which stays open.
        return new MonoLosslessPublishOn<>(term.whenLockEnded().or(termination.asMono()),
                time.applicationCodeExecutor())
                .then(Mono.error(error));
    }

    public boolean isClosed() {
        return closed;
    }

    public boolean isTerminated() {
        return terminated;
    }

    /**
     * The result must be subscribed to only once.
     *
     * @param onPhaseStart called at the start of the drain, if there is one, and of the closed phase, to end the calls
     *     and leases that the phase no longer allows
     */
    public Mono<Void> drainAndClose(Duration drainTimeout, Duration closeTimeout, Runnable onPhaseStart) {
        Mono<Void> drained = drainTimeout.isZero() ? Mono.empty() : Mono.defer(() -> {
            draining = true;
            onPhaseStart.run();
            return drainBlockers.awaitZero(drainTimeout);
        });
        return drained.then(Mono.defer(() -> {
            if (!usingWhens.stopRecording() || !draining) {
                return close(closeTimeout, onPhaseStart);
            }
            Duration loan = closeTimeout.dividedBy(2);
            Supplier<Duration> unused = time.startCountdown(loan);
            return drainBlockers.awaitZeroAgain(loan).then(Mono.defer(() ->
                    close(loan.plus(Durations.max(unused.get(), Duration.ZERO)), onPhaseStart)));
        })).doOnTerminate(() -> {
            terminated = true;
            termination.tryEmitEmpty();
        });
    }

    private Mono<Void> close(Duration timeout, Runnable onPhaseStart) {
        closed = true;
        onPhaseStart.run();
        return closeBlockers.awaitZero(timeout);
    }

    /**
     * An operation that closing waits for, from its creation until {@link #markDone}. Objects that are created for
     * every lock extend this class, which saves an allocation.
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
            // This escape is harmless: the updater only writes a field, so no other code sees the unfinished object.
            COUNTED_IN.lazySet(this, count);
        }

        /**
         * If closing was waiting for nothing else, its next step runs on the current thread. A second call does
         * nothing.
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

        /** Counts one extra until {@link #awaitZero}, so that it cannot reach zero before closing has begun to wait. */
        private final AtomicInteger pending = new AtomicInteger(1);
        private final Sinks.Empty<Void> reachedZero = Sinks.empty();

        void decrement() {
            if (pending.decrementAndGet() == 0) {
                reachedZero.tryEmitEmpty();
            }
        }

        Mono<Void> awaitZero(Duration timeout) {
            decrement();
            return awaitZeroAgain(timeout);
        }

        Mono<Void> awaitZeroAgain(Duration timeout) {
            // firstWithSignal can drop a value when its sources race, but both of these are empty.
            return Mono.firstWithSignal(reachedZero.asMono(), time.delay(timeout).then());
        }
    }
}
