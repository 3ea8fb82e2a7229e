package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.reactor.internal.work.ActivityAwaitedAfterCancel;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

/**
 * Tracks the <i>holders</i> of one lease: the call that acquired it, and the reentrant calls that share it. A holder is
 * <i>open</i> until it ends, and the last holder to end releases the key.
 *
 * <p>An outer call emits its result without waiting for its reentrant calls to end. Waiting would delay the result, and
 * could even deadlock. For example, the work of a {@code withLock} may acquire the same lock again and return that
 * {@code RedisLock} as its result. The {@code withLock} would wait for the application to release that lock, while the
 * application would still be waiting to receive it.
 *
 * <p>This object also delays the shutdown of the {@code ReactiveRedisLocks}. Shutdown waits until the lease is
 * released, or until the lease is lost and the work under it has stopped.
 *
 * <p>No application code runs under this object's monitor.
 */
public final class ReentrantHolders extends ShutdownPhaseTracker.PendingOperation {

    /**
     * The state of one holder, that is, of one call that uses the lease. A lease can have several holders, because
     * reentrant calls share it.
     * <ul>
     *   <li>{@code OPEN}: the holder still uses the lease.
     *   <li>{@code LEFT_WHILE_HELD}: it ended while the lease was valid, and other holders still used the lease.
     *   <li>{@code LEFT_AFTER_LOSS}: it ended after the lease was lost, while another holder's work was still running.
     *   <li>{@code LEFT_LAST}: it was the last to end, and so releases the key.
     * </ul>
     */
    private enum HolderExitStatus { OPEN, LEFT_WHILE_HELD, LEFT_AFTER_LOSS, LEFT_LAST }

    private final ShutdownPhaseTracker shutdown;
    private final Holder firstHolder = new Holder();
    /**
     * The reentrant calls that share this lock, or {@code null} until the first such call, because most locks have
     * none.
     *
     * <p>A call is removed when it ends, unless {@code revoke} has cancelled it. A cancelled call's code may keep
     * running, so the release looks here to see whether that code has stopped. Deleting the key earlier would let a new
     * holder run alongside that code.
     */
    private @Nullable Set<Holder> joinedHolders;
    private ShutdownPhaseTracker.@Nullable PendingOperation drainBlocker;

    ReentrantHolders(ShutdownPhaseTracker shutdown) {
        super(shutdown);
        this.shutdown = shutdown;
        this.drainBlocker = shutdown.delayDrain();
    }

    /** Returns the entry for the call that acquired the lock, as opposed to the reentrant calls that share it later. */
    public Holder firstHolder() {
        return firstHolder;
    }

    /**
     * Remembers the {@link WorkScope} of the call that acquired the lease, reading it from that call's Reactor context.
     * A {@code WorkScope} tracks the application code that runs under a lock, as in {@code withLock}. A plain
     * {@code acquire} has none.
     */
    void recordFirstHolderWork(ContextView acquisition) {
        firstHolder.work = CallContext.of(acquisition).acquiringScope();
        if (firstHolder.isLeaderTerm()) {
            updateDrainBlocker();
        }
    }

    /**
     * Returns whether any call that holds this lock is still running the application's code under it. Such a call
     * releases the lock itself when that code ends.
     */
    boolean isWorkRunning() {
        return hasOpenHolderMatching(Holder::hasRunningWork);
    }

    /**
     * Returns whether any holder is running work that goes on to its end even if its caller cancels, as the option
     * {@code finishOnCancel} requests.
     */
    boolean hasFinishOnCancelWork() {
        return openHolders().stream().map(holder -> holder.work)
                .anyMatch(work -> work != null && work.isRunningWithFinishOnCancel());
    }

    /**
     * Returns the blocking functions, coroutines and transactions that are running under this lease, for all calls that
     * share it. Unlike a plain publisher, each of these reports when it has ended, even after a cancellation.
     */
    public List<ActivityAwaitedAfterCancel> runningActivities() {
        return openHolders().stream().map(holder -> holder.work).filter(Objects::nonNull)
                .flatMap(work -> work.runningActivities().stream()).toList();
    }

    /**
     * Marks every call that now holds the lock as revoked, and records what each call is running. Later,
     * {@link #hasRevokedWorkStopped} checks whether that work has stopped.
     */
    synchronized void markHoldersRevoked() {
        for (Holder holder : openHolders()) {
            holder.revoked = true;
            Optional.ofNullable(holder.work).ifPresent(WorkScope::markRevoked);
        }
    }

    /**
     * Returns whether all calls that were using the lease when it was revoked are known to have stopped their work.
     * Returns false if one of them is a plain {@code acquire}, because the library cannot see the code that runs under
     * such a lock.
     */
    boolean hasRevokedWorkStopped() {
        return allHolders().stream().filter(holder -> holder.revoked).map(holder -> holder.work)
                .allMatch(work -> work != null && work.wasStoppedByRevocation());
    }

    /**
     * Returns whether {@code revoke} has cancelled the work that acquired this lease, and that work may still be
     * running. The work may hold several locks, and revoking any of them cancels it.
     */
    boolean mayRevokedWorkBeRunning() {
        WorkScope work = firstHolder.work;
        return work != null && work.isRevoked() && !work.wasStoppedByRevocation();
    }

    /**
     * Returns whether {@code whileLeader} acquired this lease, and no other kind of call currently shares it through
     * reentrancy. The first phase of a shutdown, which lets running work finish, does not wait for such a lease. An
     * elected leader normally keeps running until it is cancelled.
     */
    boolean isHeldOnlyForLeadership() {
        return firstHolder.isLeaderTerm() && !hasOpenHolderMatching(holder -> !holder.isLeaderTerm());
    }

    /**
     * Records that the lease is no longer in use, so that closing the {@code ReactiveRedisLocks} no longer waits for
     * it.
     */
    void stopDelayingShutdown() {
        markDone();
        updateDrainBlocker();
    }

    private void updateDrainBlocker() {
        ShutdownPhaseTracker.PendingOperation ended;
        synchronized (this) {
            // Shutdown first waits for running work to finish, so make it wait while this lease is in use. The
            // exception is a lease that only whileLeader uses, because an elected leader normally runs until it is
            // cancelled.
            if (!isDone() && !isHeldOnlyForLeadership()) {
                drainBlocker = drainBlocker == null ? shutdown.delayDrain() : drainBlocker;
                return;
            }
            ended = drainBlocker;
            drainBlocker = null;
        }
        if (ended != null) {
            // markDone() may run the next phase of the library's shutdown on this thread. That phase must not run under
            // this object's monitor, so the call comes after the synchronized block.
            ended.markDone();
        }
    }

    private synchronized List<Holder> allHolders() {
        return Stream.concat(Stream.of(firstHolder), joinedHolders == null ? Stream.empty() : joinedHolders.stream())
                .toList();
    }

    private List<Holder> openHolders() {
        return allHolders().stream().filter(Holder::isOpen).toList();
    }

    private synchronized boolean hasOpenHolderMatching(Predicate<Holder> test) {
        return joinedHolders != null && joinedHolders.stream().anyMatch(holder -> holder.isOpen() && test.test(holder))
                || firstHolder.isOpen() && test.test(firstHolder);
    }

    /**
     * One call that uses the lease. This object must not refer to the {@code RedisLock} that the application got from
     * the call. The library detects a forgotten release by noticing that the {@code RedisLock} has been garbage
     * collected, and a reference from here would prevent that.
     */
    public final class Holder {

        private volatile HolderExitStatus state = HolderExitStatus.OPEN;
        /**
         * Tracks the application's code that this holder runs under the lock, as with {@code withLock}. It is
         * {@code null} for a plain {@code acquire}, where the library runs no such code.
         */
        private volatile @Nullable WorkScope work;
        private volatile boolean revoked;
        /**
         * Whether this call was made from inside the code that {@code whileLeader} runs for an elected leader. The
         * field need not be volatile, because it is set before the lock is emitted to the caller.
         */
        private boolean leaderJob;
        /**
         * Completes when this holder gives up the lock while other calls, which share its lease reentrantly, still hold
         * it. The sink is {@code null} as long as no second call has shared the lease.
         */
        private volatile Sinks.@Nullable Empty<Void> leftSignal;

        /**
         * Adds a reentrant call as another holder of the same lease, and returns the new holder. Returns {@code null}
         * if this holder has already ended.
         *
         * @param acquisition the Reactor context of the reentrant call
         */
        public @Nullable Holder addNestedHolder(ContextView acquisition) {
            Holder nested = new Holder();
            nested.work = CallContext.of(acquisition).acquiringScope();
            nested.leftSignal = Sinks.empty();
            synchronized (ReentrantHolders.this) {
                if (!isOpen()) {
                    return null;
                }
                if (joinedHolders == null) {
                    joinedHolders = new LinkedHashSet<>();
                    firstHolder.leftSignal = Sinks.empty();
                }
                joinedHolders.add(nested);
            }
            updateDrainBlocker();
            return nested;
        }

        /**
         * Ends this call's use of the lease, unless it has already ended. Reentrant calls share one lease. Returns true
         * if this call was the last to use the lease, and so must release the key.
         */
        public boolean endAndCheckIfLast(boolean leaseHeld) {
            synchronized (ReentrantHolders.this) {
                if (isOpen()) {
                    state = leaveAndComputeEndState(leaseHeld);
                }
            }
            if (hasLeftWhileHeld()) {
                Objects.requireNonNull(leftSignal, "joined").tryEmitEmpty();
                updateDrainBlocker();
            }
            return state == HolderExitStatus.LEFT_LAST;
        }

        private HolderExitStatus leaveAndComputeEndState(boolean leaseHeld) {
            if (joinedHolders == null) {
                return HolderExitStatus.LEFT_LAST;
            }
            if (!revoked) {
                joinedHolders.remove(this);
            }
            if (leaseHeld) {
                return hasOpenHolderMatching(other -> other != this) ? HolderExitStatus.LEFT_WHILE_HELD
                        : HolderExitStatus.LEFT_LAST;
            }
            // The lock has been lost while several reentrant calls share it. Normally the last call to end releases the
            // lock. But a call to acquire() ends only when the application releases it, and the application might not
            // bother after a loss. So count only the calls that end by themselves, such as a withLock whose code is
            // still running. If no other such call is left, this call releases the lock.
            return hasOpenHolderMatching(other -> other != this && other.hasRunningWork())
                    ? HolderExitStatus.LEFT_AFTER_LOSS
                    : HolderExitStatus.LEFT_LAST;
        }

        public void markAsNestedInLeaderWork() {
            leaderJob = true;
        }

        /**
         * Makes a graceful shutdown wait for {@code release} before it cancels the work of {@code whileLeader}, if that
         * work acquired this lock. The wait ends at the configured {@code drainTimeout} at the latest.
         *
         * <p>A {@code withLock} inside the leader's work emits its result only after releasing its lock. Without the
         * wait, the shutdown could cancel the leader's work during that release, and the finished result would be lost.
         */
        public <T> Mono<T> delayDrainIfLeaderJob(Mono<T> release) {
            return !leaderJob ? release : Mono.defer(() -> {
                ShutdownPhaseTracker.PendingOperation result = shutdown.delayDrain();
                return release.doFinally(end -> result.markDone());
            });
        }

        public boolean isOpen() {
            return state == HolderExitStatus.OPEN;
        }

        private boolean hasRunningWork() {
            WorkScope scope = work;
            return scope != null && scope.isRunning();
        }

        private boolean isLeaderTerm() {
            WorkScope scope = work;
            return scope != null && scope.isLeaderTerm();
        }

        /**
         * Returns whether this call stopped using the lock while other calls, which share it through reentrancy, still
         * held it. If the lock is lost later, this call is not told.
         */
        public boolean hasLeftWhileHeld() {
            return state == HolderExitStatus.LEFT_WHILE_HELD;
        }

        /**
         * Returns a {@code Mono} that emits when the lease is lost. Several reentrant calls can share one lease. If
         * this call ends first, while the others still hold the lease, the {@code Mono} completes empty instead.
         */
        public Mono<LockLoss> lossUnlessLeftFirst(Mono<LockLoss> lost) {
            Sinks.Empty<Void> leaving = leftSignal;
            return leaving == null ? lost : leaving.asMono().cast(LockLoss.class).or(lost);
        }
    }
}
