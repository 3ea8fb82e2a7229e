package io.redislock.reactor.internal.holding;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ActivityAwaitedAfterCancel;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.HoldersWork;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import io.redislock.reactor.internal.work.WorkScope;
import java.lang.ref.WeakReference;
import java.time.Duration;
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
 * could even deadlock: the work of a {@code withLock} may acquire the same lock again and return that handle as its
 * result, which the application cannot release before it has received it.
 *
 * <p>This object also delays closing until the lease is released, or is lost and its work has stopped. The drain does
 * not wait for a lease that only leaders use, nor by default for one that only bare handles use.
 *
 * <p>No application code runs under this object's monitor.
 */
public final class ReentrantHolders extends ShutdownPhaseTracker.PendingOperation {

    /**
     * A holder that is {@code LEFT_WHILE_HELD} ended while the lease was valid and other holders were open. One that is
     * {@code LEFT_AFTER_LOSS} ended after a loss, while another holder's work was still running. One that is
     * {@code LEFT_LAST} must release the key. After a loss, it need not really be the last: holders from a plain
     * {@code acquire} may still be open, and can become {@code LEFT_LAST} too.
     */
    private enum HolderExitStatus { OPEN, LEFT_WHILE_HELD, LEFT_AFTER_LOSS, LEFT_LAST }

    /** @param inReader whether the call is, or is nested in, a read lock that has joined without being reentrant */
    private record Join(WeakReference<Object> handle, boolean inReader) {
    }

    private static final Duration HANDLE_IN_TRANSIT = Duration.ofSeconds(1);

    private final ShutdownPhaseTracker shutdown;
    private final Holder firstHolder = new Holder();
    /**
     * The set is {@code null} until the first reentrant call, because most leases have none. A holder is removed when
     * it ends, unless it was revoked: the release must then find out whether its work has stopped, or the next holder
     * of the key could run alongside that work.
     */
    @GuardedBy("this")
    private @Nullable Set<Holder> joinedHolders;
    @GuardedBy("this")
    private ShutdownPhaseTracker.@Nullable PendingOperation drainBlocker;

    ReentrantHolders(ShutdownPhaseTracker shutdown) {
        super(shutdown);
        this.shutdown = shutdown;
        this.drainBlocker = shutdown.delayDrain();
    }

    public Holder firstHolder() {
        return firstHolder;
    }

    void recordFirstHolderWork(ContextView acquisition) {
        firstHolder.recordWork(acquisition);
        if (!firstHolder.isAwaitedByDrain()) {
            updateDrainBlocker();
        }
    }

    /** A holder whose work is running releases the lock itself when that work ends. */
    boolean isWorkRunning() {
        return hasOpenHolderMatching(Holder::hasRunningWork);
    }

    boolean hasUsingWhen() {
        return hasOpenHolderMatching(holder -> holder.usingWhen != null);
    }

    /** See {@link UnstoppableWork}. */
    boolean hasUnstoppableWork() {
        return hasOpenHolderMatching(Holder::hasUnstoppableWork);
    }

    /**
     * Whether a bare handle that has not asked for renewal is open. Its code need not keep it reachable while it works.
     * A handle that has joined the lease is taken to be one.
     */
    boolean mayWorkOutliveHandle(boolean firstIsRenewedAsBare) {
        return hasOpenHolderMatching(holder -> (holder.isBare() || holder.mayBeDropped())
                && (holder != firstHolder || firstIsRenewedAsBare));
    }

    /** {@link Renewal} misses this, because the first handle can stay reachable from its acquisition's context. */
    synchronized boolean hasOnlyCollectedJoinedHandles() {
        return hasOpenHolderMatching(Holder::isHandleCollected)
                && !hasOpenHolderMatching(holder -> !holder.isHandleCollected());
    }

    boolean areOnlyJoinedReadersLeft() {
        return firstHolder.hasLeftWhileHeld() && !hasOpenHolderMatching(holder -> !holder.isInJoinedReader());
    }

    /** See {@code AwaitedUsingWhens}. */
    public void recordUsingWhensForDrain() {
        openHolders().forEach(Holder::recordUsingWhenForDrain);
    }

    public boolean hasFinishOnCancelWork() {
        return openHolders().stream().map(holder -> holder.work)
                .anyMatch(work -> work != null && work.isRunningWithFinishOnCancel());
    }

    public List<ActivityAwaitedAfterCancel> runningActivities() {
        return openHolders().stream().map(holder -> holder.work).filter(Objects::nonNull)
                .flatMap(work -> work.runningActivities().stream()).toList();
    }

    /** Records what each open holder is running, for {@link #hasRevokedWorkStopped}. */
    synchronized void markHoldersRevoked() {
        for (Holder holder : openHolders()) {
            holder.revoked = true;
            Optional.ofNullable(holder.work).ifPresent(HoldersWork::markRevoked);
        }
    }

    /**
     * Returns whether the work of every revoked holder counts as stopped, according to
     * {@link WorkScope#wasStoppedByRevocation}. A plain {@code acquire} never does, because the engine cannot see its
     * code.
     */
    boolean hasRevokedWorkStopped() {
        return allHolders().stream().filter(holder -> holder.revoked).map(holder -> holder.work)
                .allMatch(work -> work != null && work.wasStoppedByRevocation());
    }

    /** Looks at the first holder's work. It may hold several locks, and revoking any of them cancels it. */
    boolean mayRevokedWorkBeRunning() {
        HoldersWork work = firstHolder.work;
        return work != null && work.isRevoked() && !work.wasStoppedByRevocation();
    }

    public boolean isHeldOnlyForLeadership() {
        return firstHolder.isLeaderTerm() && !hasOpenHolderMatching(holder -> !holder.isLeaderTerm());
    }

    public boolean isAwaitedByDrain() {
        return firstHolder.isAwaitedByDrain() || hasOpenHolderMatching(Holder::isAwaitedByDrain);
    }

    /** A handle on its way to Reactor's {@code usingWhen} becomes bare unless it arrives soon. */
    public void stopAwaitingDroppedHandles(TimeSource time) {
        for (Holder holder : openHolders()) {
            if (holder.mayBeDropped()) {
                time.schedule(() -> {
                    if (holder.mayBeDropped()) {
                        holder.presumedDropped = true;
                        updateDrainBlocker();
                    }
                }, HANDLE_IN_TRANSIT);
            }
        }
    }

    /** Whether the drain waits for a holder that is neither a stream that may be endless, nor a call inside one. */
    public boolean isAwaitedOutsideStreams(LockOptions options) {
        return hasOpenHolderMatching(holder -> holder.isAwaitedByDrain() && !holder.isUsingWhenOfStream(options)
                && Optional.ofNullable(holder.work).filter(HoldersWork::isInStream).isEmpty());
    }

    public void stopAwaitingStreams(LockOptions options) {
        for (Holder holder : openHolders()) {
            HoldersWork scope = holder.work;
            holder.overdue = scope != null ? scope.markOverdueIfStream() : holder.isUsingWhenOfStream(options);
        }
        updateDrainBlocker();
    }

    void stopDelayingShutdown() {
        markDone();
        updateDrainBlocker();
    }

    private void updateDrainBlocker() {
        ShutdownPhaseTracker.PendingOperation ended;
        synchronized (this) {
            if (!isDone() && isAwaitedByDrain()) {
                drainBlocker = drainBlocker == null ? shutdown.delayDrain() : drainBlocker;
                return;
            }
            ended = drainBlocker;
            drainBlocker = null;
        }
        if (ended != null) {
            // This may run the next phase of closing, which must not run under this object's monitor.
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
        if (joinedHolders != null) {
            for (Holder holder : joinedHolders) {
                if (holder.isOpen() && test.test(holder)) {
                    return true;
                }
            }
        }
        return firstHolder.isOpen() && test.test(firstHolder);
    }

    /**
     * One call that uses the lease. This object must not keep the call's handle reachable, because a forgotten
     * release is detected by the handle's garbage collection.
     */
    public final class Holder {

        private volatile HolderExitStatus state = HolderExitStatus.OPEN;
        /** A plain {@code acquire} has no work. */
        private volatile @Nullable HoldersWork work;
        private volatile @Nullable ReactorUsingWhen usingWhen;
        private volatile boolean presumedDropped;
        private volatile boolean revoked;
        /** Whether it is a stream that has used up its part of the {@code Drain}. */
        private volatile boolean overdue;
        /**
         * Whether a leader's work made this call. It need not be volatile, because it is set before the lock is
         * emitted.
         */
        private boolean leaderJob;
        /** Completes on {@code LEFT_WHILE_HELD}. It is {@code null} until a second call shares the lease. */
        private volatile Sinks.@Nullable Empty<Void> leftSignal;
        private volatile @Nullable Join join;

        /** Returns {@code null} if this holder has already ended. */
        public @Nullable Holder addNestedHolder(ContextView acquisition) {
            Holder nested = new Holder();
            nested.recordWork(acquisition);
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
         * Ends this holder, and returns true if it was the last, and so must release the key. A repeated call returns
         * the same result. The key is still released only once, because {@link HolderRelease} begins only once.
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

        @GuardedBy("ReentrantHolders.this")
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
            // After a loss, the application might never release a handle from acquire(). So leave the release only to a
            // holder with running work, which ends by itself.
            return hasOpenHolderMatching(other -> other != this && other.hasRunningWork())
                    ? HolderExitStatus.LEFT_AFTER_LOSS
                    : HolderExitStatus.LEFT_LAST;
        }

        public void recordJoin(Object handle, boolean inReader) {
            join = new Join(new WeakReference<>(handle), inReader);
        }

        public boolean isInJoinedReader() {
            Join known = join;
            return known != null && known.inReader;
        }

        private boolean isHandleCollected() {
            Join known = join;
            return known != null && known.handle.refersTo(null);
        }

        public boolean isBare() {
            return work == null && (usingWhen == null || presumedDropped);
        }

        public void markAsNestedInLeaderWork() {
            leaderJob = true;
        }

        /**
         * Makes the drain wait for {@code release} if a leader's work or an overdue stream made this call, up to
         * {@code drainTimeout}. A {@code withLock} emits its result only after the release, so the
         * finished result would be lost if closing cancelled that work meanwhile.
         */
        public <T> Mono<T> delayDrainIfLeaderJob(Mono<T> release) {
            boolean mayBeInStream = work != null && isAwaitedByDrain() && shutdown.mustRejectAcquisition(false);
            return !leaderJob && !mayBeInStream ? release : Mono.defer(() -> {
                ShutdownPhaseTracker.PendingOperation result = shutdown.delayDrain();
                return release.doFinally(end -> result.markDone());
            });
        }

        public boolean isOpen() {
            return state == HolderExitStatus.OPEN;
        }

        private void recordWork(ContextView acquisition) {
            work = CallContext.of(acquisition).acquiringScope();
            usingWhen = ReactorUsingWhen.of(acquisition);
            recordUsingWhenForDrain();
        }

        private void recordUsingWhenForDrain() {
            ReactorUsingWhen owner = usingWhen;
            if (owner != null) {
                shutdown.usingWhens().add(owner, () -> !isDone() && isOpen() && isAwaitedByDrain());
            }
        }

        private boolean hasUnstoppableWork() {
            ReactorUsingWhen owner = usingWhen;
            return owner != null && owner.isWorkRunning();
        }

        private boolean isAwaitedByDrain() {
            return isBare() ? shutdown.drainsBareHandles() : !isLeaderTerm() && !overdue;
        }

        private boolean isUsingWhenOfStream(LockOptions options) {
            ReactorUsingWhen owner = usingWhen;
            return owner != null && owner.kind().mayBeEndless(options);
        }

        private boolean mayBeDropped() {
            ReactorUsingWhen owner = usingWhen;
            return owner != null && !owner.hasResource();
        }

        private boolean hasRunningWork() {
            HoldersWork scope = work;
            return scope != null && scope.isRunning();
        }

        private boolean isLeaderTerm() {
            HoldersWork scope = work;
            return scope != null && scope.isLeaderTerm();
        }

        /** A holder that has left while the lease was held is not told of a later loss. */
        public boolean hasLeftWhileHeld() {
            return state == HolderExitStatus.LEFT_WHILE_HELD;
        }

        /** Completes empty if this holder ends while others still hold the lease. */
        public Mono<LockLoss> lossUnlessLeftFirst(Mono<LockLoss> lost) {
            Sinks.Empty<Void> leaving = leftSignal;
            return leaving == null ? lost : leaving.asMono().cast(LockLoss.class).or(lost);
        }
    }
}
