package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockState;
import io.redislock.internal.lease.Expiry;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.Release;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** The user's handle. What it returns keeps it reachable, because a lease without a handle is no longer renewed. */
final class LockHandle implements RedisLock {

    private final HeldLease held;

    LockHandle(HeldLease held) {
        this.held = held;
    }

    /** Called when the subscriber owns the lock. */
    void onDelivered() {
        held.onDelivered();
    }

    /** Releases a lock whose subscriber was cancelled. */
    void abandon(ContextView context) {
        held.releaseNow(context);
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
        return held.lease().isHeld();
    }

    @Override
    public LockState state() {
        return held.state();
    }

    @Override
    public Duration remaining() {
        return held.remaining();
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        Duration asked = Expiry.onTheWire("expiry", expiry);
        return held.environment().scheduled(keepReachable(new SubscribedFirst<>(context ->
                held.extend(asked, held.options().commandTimeout(), false, context))));
    }

    @Override
    public Mono<Boolean> release() {
        // No method reference: the lambda refers to this handle, and keeps it reachable.
        Mono<Boolean> released = new SubscribedFirst<>(context -> held.release(context))
                .map(outcome -> outcome == Release.Outcome.DELETED);
        return held.environment().scheduler() == null ? released
                : held.environment().scheduled(released).onErrorReturn(false); // a scheduler that was shut down
    }

    @Override
    public Mono<LockLoss> lost() {
        return keepReachable(held.lost());
    }

    @Override
    public Optional<LockLoss> loss() {
        return held.loss();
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
