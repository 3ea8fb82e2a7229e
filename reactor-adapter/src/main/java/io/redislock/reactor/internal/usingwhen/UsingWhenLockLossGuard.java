package io.redislock.reactor.internal.usingwhen;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.LockProtectingWork;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import reactor.core.publisher.Mono;

/**
 * Watches all locks that a {@code RedisLock.usingWhen} held when its work began, so that the loss of any of them
 * cancels the work. A release is not a loss, so the work may release some of the locks early.
 *
 * @param handle the lock that the acquisition has emitted, which may be the application's own wrapper
 * @param otherLocks the other locks that it has acquired and not released, including any inside such a wrapper
 * @param allLocks stands for the handle and the other locks together
 */
record UsingWhenLockLossGuard(RedisLock handle, List<RedisLock> otherLocks, RedisLock allLocks, boolean finishOnCancel,
        boolean stopOnCancel, UsingWhenLocksToRelease locksToRelease) implements LockProtectingWork {

    void requireHeld() {
        if (!isAcquired()) {
            throw Objects.<RuntimeException>requireNonNullElseGet(errorIfLost(), () -> new IllegalStateException(
                    "The first argument of RedisLock.usingWhen has emitted a lock that is not held. It must acquire on "
                            + "each subscription: do not cache it, and do not release the lock that it emits"));
        }
    }

    @Override
    public LockOptions adjustToOwnOptions(LockOptions ofCall) {
        return finishOnCancel ? ofCall.finishOnCancel() : stopOnCancel ? ofCall.stopOnCancel() : ofCall;
    }

    /**
     * Subscribe to the result at once. Calling this method already makes the {@link UsingWhenLocksToRelease} forget the
     * locks, so nothing else will release them.
     */
    @Override
    public Mono<Boolean> release() {
        return locksToRelease.stopTrackingIfOnlyLock(handle) ? handle.release()
                : locksToRelease.endAndReleaseAll(handle);
    }

    @Override
    public boolean isAcquired() {
        for (RedisLock other : otherLocks) {
            if (!other.isAcquired() && other.loss().isPresent()) {
                return false;
            }
        }
        return handle.isAcquired();
    }

    @Override
    public Mono<LockLoss> lost() {
        return allLocks.lost();
    }

    @Override
    public Optional<LockLoss> loss() {
        return allLocks.loss();
    }

    @Override
    public boolean isRevoked() {
        return allLocks.isRevoked();
    }

    @Override
    public String key() {
        return allLocks.key();
    }
}
