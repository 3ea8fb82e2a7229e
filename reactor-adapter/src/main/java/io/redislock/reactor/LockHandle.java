package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.Expiry;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.holding.Claims;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.Release;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.work.CallerSignals;
import io.redislock.reactor.internal.work.Grant;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.internal.work.WorkScope;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** The user's handle. What it returns keeps it reachable, because a lease without a handle is no longer renewed. */
final class LockHandle implements Grant {

    private final HeldLease held;
    private final Claims.Claim claim;
    /** The handle that acquired the lease, which is renewed only while that one is reachable. */
    private final LockHandle first;
    private final boolean jobOfLeader;

    LockHandle(HeldLease held) {
        this(held, false);
    }

    LockHandle(HeldLease held, boolean jobOfLeader) {
        this(held, held.claims().first(), null, jobOfLeader);
    }

    private LockHandle(HeldLease held, Claims.Claim claim, @Nullable LockHandle first, boolean jobOfLeader) {
        this.held = held;
        this.claim = claim;
        this.first = first == null ? this : first;
        this.jobOfLeader = jobOfLeader;
    }

    @Override
    public void onUsed() {
        held.time().onUsed();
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
    public @Nullable Grant join(ContextView acquisition) {
        Claims.Claim joined = claim.join(acquisition);
        return joined == null ? null : new LockHandle(held, joined, first, !WorkScope.encloses(acquisition));
    }

    private boolean hasLeft() {
        return claim.hasLeft();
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
        return hasLeft() ? LockState.RELEASED : held.state();
    }

    @Override
    public Duration remaining() {
        return hasLeft() || held.isRevoked() ? Duration.ZERO : held.remaining();
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        Duration asked = Expiry.onTheWire("expiry", expiry);
        return held.environment().scheduled(lockKey(), keepReachable(new SubscribedFirst<>(context -> hasLeft()
                || held.isRevoked() ? answered(false)
                : held.extend(asked, held.options().commandTimeout(), false, context))));
    }

    @Override
    public Mono<Boolean> release() {
        Mono<Boolean> released = CallerSignals.publishedOn(held.environment().scheduler(),
                new SubscribedFirst<>(this::releaseStep) // HolderRelease has chosen the thread of its outcome
                        .map(outcome -> outcome == Release.Outcome.DELETED && (hasLeft() || !held.isRevoked())));
        if (held.environment().scheduler() != null) {
            released = released.onErrorReturn(false); // a scheduler that was shut down
        }
        // The end of the drain cancels the leader, which should first get the result of its last job.
        Closing closing = held.environment().closing();
        return jobOfLeader ? released.doFirst(closing::workBegun).doFinally(end -> closing.workEnded()) : released;
    }

    private SubscribedFirst.Step<Release.Outcome> releaseStep(ContextView context) {
        if (!claim.end(held.lease().isHeld() && !held.isRevoked())) {
            return answered(hasLeft() ? Release.Outcome.DELETED : Release.Outcome.UNANSWERED);
        }
        // The end of inner work says nothing about how the outer work has ended.
        return held.release(first == this ? context : Context.of(context).delete(WorkEnd.class));
    }

    private static <T> SubscribedFirst.Step<T> answered(T outcome) {
        return new SubscribedFirst.Step<>(Mono.just(outcome), () -> { });
    }

    @Override
    public Mono<LockLoss> lost() {
        return CallerSignals.publishedOn(null, keepReachable(claim.untilLeft(held.lost())));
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
