package io.redislock.reactor.internal.composed;

import io.redislock.LockLoss;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.LockProtectingWork;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;

/**
 * Reports when one of the locks of a {@code RedisLock.usingWhen} is lost, for example by expiring. {@code usingWhen}
 * then cancels its work. The guard watches all locks that the call held when the work began, as recorded by its
 * {@link UsingWhenLocksToRelease}. Releasing a lock does not count as losing it, so the work may release some of the
 * locks early.
 */
final class UsingWhenLockLossGuard implements LockProtectingWork {

    private final RedisLock emittedLock;
    private final List<RedisLock> otherLocks;
    private final RedisLock allLocks;
    private final boolean finishOnCancel;
    private final UsingWhenLocksToRelease locksToRelease;

    /**
     * Creates the guard for the locks of one {@code RedisLock.usingWhen}. The {@code Mono} passed to {@code usingWhen}
     * may acquire several locks, although it emits only one.
     *
     * @param emittedLock the lock that the {@code Mono} has emitted, which may be the application's own wrapper object
     * @param otherLocks all other locks that the {@code Mono} has acquired and not released, including any lock inside
     *     such a wrapper
     */
    UsingWhenLockLossGuard(RedisLock emittedLock, List<RedisLock> otherLocks, boolean finishOnCancel,
            UsingWhenLocksToRelease locksToRelease) {
        this.emittedLock = emittedLock;
        this.otherLocks = otherLocks;
        this.allLocks = otherLocks.isEmpty() ? emittedLock
                : new CompositeLock(List.of(), Stream.concat(Stream.of(emittedLock), otherLocks.stream()).toList());
        this.finishOnCancel = finishOnCancel;
        this.locksToRelease = locksToRelease;
    }

    /**
     * Checks that the work of {@code RedisLock.usingWhen} may start. Throws a {@code LockLostException} if any lock was
     * lost. Throws an {@code IllegalStateException} if {@code emittedLock} is not held for another reason, for example
     * because it was already released.
     */
    void requireHeld() {
        if (!isAcquired()) {
            throw Objects.<RuntimeException>requireNonNullElseGet(errorIfLost(), () -> new IllegalStateException(
                    "The first argument of RedisLock.usingWhen has emitted a lock that is not held. It must acquire on "
                            + "each subscription: do not cache it, and do not release the lock that it emits"));
        }
    }

    @Override
    public RedisLock handle() {
        return emittedLock;
    }

    @Override
    public boolean shouldFinishOnCancel() {
        return finishOnCancel;
    }

    /**
     * Returns a {@code Mono} that releases all locks. Subscribe to it at once: calling this method already makes the
     * {@link UsingWhenLocksToRelease} forget the locks, so nothing else will release them.
     */
    @Override
    public Mono<Boolean> release() {
        return locksToRelease.stopTrackingIfOnlyLock(emittedLock) ? emittedLock.release()
                : locksToRelease.endAndReleaseAll(emittedLock);
    }

    @Override
    public boolean isAcquired() {
        for (RedisLock other : otherLocks) {
            if (!other.isAcquired() && other.loss().isPresent()) {
                return false;
            }
        }
        return emittedLock.isAcquired();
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
