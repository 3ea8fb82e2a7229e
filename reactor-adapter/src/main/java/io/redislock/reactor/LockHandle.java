package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.Expiry;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.composed.KeptKeyTurn;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.ReentrantHolders;
import io.redislock.reactor.internal.holding.ReleaseSender.Outcome;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.WorkEnd;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** The user's handle. What it returns keeps it reachable, because a lease without a handle is no longer renewed. */
final class LockHandle implements RedisLock, KeptKeyTurn.Lock {

    private static final AtomicReferenceFieldUpdater<LockHandle, KeptKeyTurn> TURN =
            AtomicReferenceFieldUpdater.newUpdater(LockHandle.class, KeptKeyTurn.class, "turn");

    private final HeldLease held;
    private final ReentrantHolders.Holder holder;
    /** The handle that acquired the lease, which is renewed only while that one is reachable. */
    private final LockHandle first;
    private volatile @Nullable Disposable afterRelease;
    /** Present until the release, if the lock was acquired inside a transaction. */
    private volatile @Nullable KeptKeyTurn turn;

    LockHandle(HeldLease held) {
        this(held, held.holders().firstHolder(), null);
    }

    private LockHandle(HeldLease held, ReentrantHolders.Holder holder, @Nullable LockHandle first) {
        this.held = held;
        this.holder = holder;
        this.first = first == null ? this : first;
    }

    RedisLock asJobOfLeader() {
        holder.markAsNestedInLeaderWork();
        return this;
    }

    @Override
    public RedisLock handle() {
        return this;
    }

    @Override
    public void onUsed() {
        held.onUsed();
        KeptKeyTurn current = turn;
        if (current != null) {
            current.onUsed(this);
        }
    }

    @Override
    public void addTurn(KeptKeyTurn inner) {
        turn = inner.inside(turn);
    }

    @Override
    public void renewAsWork() {
        held.renewAsWork(first);
    }

    void disposeAfterRelease(Disposable disposable) {
        afterRelease = disposable;
    }

    /** Releases a lock whose subscriber was cancelled. */
    void abandon(ContextView context) {
        releaseStep(context).start().run();
    }

    @Override
    public LockKey lockKey() {
        return held.ownedKey().key();
    }

    @Override
    public LockOptions options() {
        return held.options();
    }

    @Override
    public boolean hasJoined() {
        return first != this;
    }

    @Override
    public Object issuer() {
        return held.leases();
    }

    @Override
    public @Nullable UndecoratedGrantedLock join(ContextView acquisition) {
        return joinDuring(turn, acquisition);
    }

    @Override
    public @Nullable UndecoratedGrantedLock joinAfterCall(ContextView acquisition) {
        return joinDuring(null, acquisition);
    }

    @Override
    public @Nullable UndecoratedGrantedLock joinDuring(@Nullable KeptKeyTurn shared, ContextView acquisition) {
        ReentrantHolders.Holder joined = holder.addNestedHolder(acquisition);
        if (joined == null) {
            return null;
        }
        LockHandle handle = new LockHandle(held, joined, first);
        if (shared != null && shared.tryShare()) {
            handle.turn = shared;
        }
        return handle;
    }

    @Override
    public boolean isReleasedByHolder() {
        return !holder.isOpen();
    }

    @Override
    public boolean hasOtherHolders() {
        return holder.hasOpenSiblings();
    }

    @Override
    public boolean isKeptAfterClose() {
        return holder.isOpen() && held.loss().orElse(null) == LockLoss.CLOSED && held.lease().state() == LockState.LOST
                && held.lease().isBeforeDeadline();
    }

    private boolean hasLeft() {
        return holder.hasLeftWhileHeld();
    }

    @Override
    public String key() {
        return held.key();
    }

    @Override
    public String value() {
        return held.value();
    }

    @Override
    public OptionalLong fencingToken() {
        return held.options().isFenced() ? OptionalLong.of(held.fencingToken()) : OptionalLong.empty();
    }

    @Override
    public boolean isAcquired() {
        return !hasLeft() && held.lease().isHeld() && !held.isRevoked();
    }

    @Override
    public LockState state() {
        return hasLeft() ? LockState.RELEASED : held.isRevoked() ? LockState.LOST : held.lease().state();
    }

    @Override
    public Duration remaining() {
        return hasLeft() || held.isRevoked() ? Duration.ZERO : held.time().timeUntilExpiryOrMaxHold();
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        Duration asked = Expiry.onTheWire("expiry", expiry);
        return held.signals().publishOnScheduler(lockKey(), keepReachable(new SubscribedFirst<>(context -> hasLeft()
                || held.isRevoked() ? SubscribedFirst.Step.of(false)
                : held.extend(asked, held.options().commandTimeout(), false, context))));
    }

    @Override
    public Mono<Boolean> release() {
        Mono<Boolean> release = holder.delayDrainIfLeaderJob(held.signals()
                .publishReleaseOnScheduler(new SubscribedFirst<>(this::releaseStep)
                .map(outcome -> outcome == Outcome.DELETED && (hasLeft() || !held.isRevoked()))));
        Disposable after = afterRelease;
        return after == null ? release : release.doFinally(end -> after.dispose());
    }

    private SubscribedFirst.Step<Outcome> releaseStep(ContextView context) {
        boolean last = holder.endAndCheckIfLast(held.lease().isHeld() && !held.isRevoked());
        KeptKeyTurn ended = turn == null ? null : TURN.getAndSet(this, null);
        if (ended != null) {
            ended.leave();
        }
        if (!last) {
            return SubscribedFirst.Step.of(hasLeft() ? Outcome.DELETED : Outcome.UNANSWERED);
        }
        // The end of inner work says nothing about how the outer work has ended.
        return held.release(first == this ? context : Context.of(context).delete(WorkEnd.class));
    }

    @Override
    public Mono<LockLoss> lost() {
        return ThreadLocalRestoringSubscriber.publishInCallerContext(null,
                keepReachable(holder.lossUnlessLeftFirst(held.lost())));
    }

    @Override
    public Optional<LockLoss> loss() {
        return hasLeft() ? Optional.empty() : held.loss();
    }

    @Override
    public boolean isRevoked() {
        return !hasLeft() && held.isRevoked();
    }

    /** While the signals are subscribed to, their subscriber refers to this handle. */
    private <T> Mono<T> keepReachable(Mono<T> signals) {
        return signals.doFinally(end -> Reference.reachabilityFence(this));
    }

    /** The owner value is left out: a reader of the log could release the lock with it. */
    @Override
    public String toString() {
        return "RedisLock[key=" + WireText.shown(key())
                + (held.options().isFenced() ? ", fencingToken=" + held.fencingToken() : "")
                + ", state=" + state() + ", remaining=" + remaining() + ']';
    }
}
