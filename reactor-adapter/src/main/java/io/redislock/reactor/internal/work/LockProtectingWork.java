package io.redislock.reactor.internal.work;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * The lock, or group of locks, under which the application's work runs.
 *
 * <p>{@link WorkScope} and {@link WorkSubscriber} use this interface instead of {@code RedisLock} to avoid a dependency
 * cycle. Methods without a comment mean the same as in {@code RedisLock}.
 */
public interface LockProtectingWork {

    /** Returns the {@code RedisLock} that is passed to the work. */
    Object handle();

    /**
     * Returns the lock's key. If this object represents a group of locks and one of them was lost, returns the key of
     * the lost lock.
     */
    String key();

    boolean isAcquired();

    Mono<LockLoss> lost();

    Optional<LockLoss> loss();

    boolean isRevoked();

    Mono<Boolean> release();

    /**
     * Tells {@code RedisLock.usingWhen} whether the lock was acquired with the option {@code finishOnCancel}. That
     * option lets the code under the lock finish even if the caller cancels.
     *
     * <p>Only {@code usingWhen} needs this method, because it has no parameter for options. Operators such as
     * {@code withLock} read the option from their own arguments, so their implementations of this interface just return
     * false.
     */
    default boolean shouldFinishOnCancel() {
        return false;
    }

    default LockLostException createLossError(LockLoss loss) {
        return new LockLostException(key(), loss, isRevoked());
    }

    /**
     * Returns the exception with which the call fails if the lock was lost, or {@code null} if it was not lost. The
     * exception is used only if the work has no error of its own. Call this method after the release, because the
     * release may discover that the key had vanished early or belonged to another owner.
     */
    default @Nullable LockLostException errorIfLost() {
        return loss().map(this::createLossError).orElse(null);
    }
}
