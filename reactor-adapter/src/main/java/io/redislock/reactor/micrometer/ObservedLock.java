package io.redislock.reactor.micrometer;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockState;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.usingwhen.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import io.redislock.reactor.internal.work.WorkContext;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** A handle whose release ends the observation of the lease. */
record ObservedLock(RedisLock lock, LockObservation lease) implements RedisLock, WorkContext {

    @Override
    public Context within(Context caller) {
        return lease.within(caller);
    }

    @Override
    public Mono<Boolean> release() {
        return lock.release().transformDeferredContextual((release, holder) ->
                release.doOnTerminate(() -> ended(holder)).doOnCancel(() -> ended(holder)));
    }

    /** If an operator drops this handle, {@link RedisLock#usingWhen} releases only the lock behind it. */
    RedisLock endingWithItsOwner(ContextView acquisition) {
        UsingWhenLocksToRelease owner = UsingWhenLocksToRelease.findResponsibleForRelease(acquisition);
        if (owner != null) {
            owner.disposeAfterRelease(new Disposable() {
                @Override
                public void dispose() {
                    ended(acquisition);
                }

                @Override
                public boolean isDisposed() {
                    return lease.hasEnded();
                }
            });
        }
        return this;
    }

    private void ended(ContextView holder) {
        lock.loss().filter(loss -> !ExpectedLockDeletionMarker.isExpectedLoss(holder, loss)).ifPresentOrElse(
                loss -> lease.end("lost", new LockLostException(key(), loss, isRevoked())),
                () -> lease.end("released", null));
    }

    @Override
    public String key() {
        return lock.key();
    }

    @Override
    public String value() {
        return lock.value();
    }

    @Override
    public OptionalLong fencingToken() {
        return lock.fencingToken();
    }

    @Override
    public boolean isAcquired() {
        return lock.isAcquired();
    }

    @Override
    public LockState state() {
        return lock.state();
    }

    @Override
    public Duration remaining() {
        return lock.remaining();
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        return lock.extend(expiry);
    }

    @Override
    public Mono<LockLoss> lost() {
        return lock.lost();
    }

    @Override
    public Optional<LockLoss> loss() {
        return lock.loss();
    }

    @Override
    public boolean isRevoked() {
        return lock.isRevoked();
    }

    @Override
    public String toString() {
        return lock.toString();
    }
}
