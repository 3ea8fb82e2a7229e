package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.Expiry;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.composed.Share;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.Release;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.work.Grant;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.internal.work.WorkScope;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** The user's handle. What it returns keeps it reachable, because a lease without a handle is no longer renewed. */
final class LockHandle implements Grant {

    private static final AtomicReferenceFieldUpdater<LockHandle, Share> SHARE =
            AtomicReferenceFieldUpdater.newUpdater(LockHandle.class, Share.class, "share");

    private final HeldLease held;
    /** The nested work that this handle has joined the lease for. */
    private final @Nullable WorkScope joinedWork;
    /** Set by the first nested call that joins, or by the release if that comes first. */
    private volatile @Nullable Share share;

    LockHandle(HeldLease held) {
        this(held, null);
    }

    private LockHandle(HeldLease held, @Nullable WorkScope joinedWork) {
        this.held = held;
        this.joinedWork = joinedWork;
    }

    @Override
    public void onUsed() {
        held.onDelivered();
    }

    /** Releases a lock whose subscriber was cancelled. */
    void abandon(ContextView context) {
        releaseStep(context).start().run();
    }

    @Override
    public LockKey lockKey() {
        return held.owned().key();
    }

    @Override
    public LockOptions options() {
        return held.options();
    }

    @Override
    public Object issuer() {
        return held.environment();
    }

    @Override
    public boolean isIssuerClosed() {
        return held.environment().closing().isClosed();
    }

    @Override
    public @Nullable Grant join(@Nullable WorkScope work) {
        Share own = share;
        Share joined = (own == null ? shareOr(Share.first(this)) : own).join(work != null);
        if (joined == null) {
            return null;
        }
        if (work != null) {
            held.workJoined(work);
        }
        LockHandle handle = new LockHandle(held, work);
        handle.share = joined;
        return handle;
    }

    private Share shareOr(Share initial) {
        SHARE.compareAndSet(this, null, initial);
        return Objects.requireNonNull(share);
    }

    private boolean hasLeft() {
        Share own = share;
        return own != null && own.hasLeft();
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
        return !hasLeft() && held.lease().isHeld();
    }

    @Override
    public LockState state() {
        return hasLeft() ? LockState.RELEASED : held.state();
    }

    @Override
    public Duration remaining() {
        return hasLeft() ? Duration.ZERO : held.remaining();
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        Duration asked = Expiry.onTheWire("expiry", expiry);
        return held.environment().scheduled(keepReachable(new SubscribedFirst<>(context ->
                hasLeft() ? answered(false) : held.extend(asked, held.options().commandTimeout(), false, context))));
    }

    @Override
    public Mono<Boolean> release() {
        Mono<Boolean> released = new SubscribedFirst<>(this::releaseStep)
                .map(outcome -> outcome == Release.Outcome.DELETED);
        return held.environment().scheduler() == null ? released
                : held.environment().scheduled(released).onErrorReturn(false); // a scheduler that was shut down
    }

    private SubscribedFirst.Step<Release.Outcome> releaseStep(ContextView context) {
        Share own = shareOr(Share.NEVER_JOINED);
        if (own == Share.NEVER_JOINED) {
            return held.release(context);
        }
        if (joinedWork != null) {
            held.workLeft(joinedWork);
        }
        if (!own.end(held.lease().isHeld())) {
            return answered(own.hasLeft() ? Release.Outcome.DELETED : Release.Outcome.UNANSWERED);
        }
        // The end of inner work says nothing about how the outer work has ended.
        return held.release(own.wasAcquiredBy(this) ? context : Context.of(context).delete(WorkEnd.class));
    }

    private static <T> SubscribedFirst.Step<T> answered(T outcome) {
        return new SubscribedFirst.Step<>(Mono.just(outcome), () -> { });
    }

    @Override
    public Mono<LockLoss> lost() {
        Share own = share;
        return keepReachable(own == null || own == Share.NEVER_JOINED ? held.lost()
                : Mono.firstWithSignal(own.left().cast(LockLoss.class), held.lost()));
    }

    @Override
    public Optional<LockLoss> loss() {
        return hasLeft() ? Optional.empty() : held.loss();
    }

    /** While the signals are subscribed to, their subscriber refers to this handle. */
    private <T> Mono<T> keepReachable(Mono<T> signals) {
        return signals.doFinally(end -> Reference.reachabilityFence(this));
    }

    /** The owner value is left out: a reader of the log could release the lock with it. */
    @Override
    public String toString() {
        return "RedisLock[key=" + key()
                + (held.options().isFenced() ? ", fencingToken=" + held.fencingToken() : "")
                + ", state=" + state() + ", remaining=" + remaining() + ']';
    }
}
