package io.redislock.reactor.internal.work;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * The lock, or group of locks, under which work runs, also called the work's <i>guard</i>. {@link WorkScope} and
 * {@link WorkSubscriber} use it instead of {@code RedisLock} to avoid a dependency cycle. Methods without a comment
 * mean the same as in {@code RedisLock}.
 */
public interface LockProtectingWork {

    /** Returns the {@code RedisLock} that is passed to the work. */
    Object handle();

    /** For a group in which a lock was lost, returns the key of that lock. */
    String key();

    boolean isAcquired();

    Mono<LockLoss> lost();

    Optional<LockLoss> loss();

    boolean isRevoked();

    Mono<Boolean> release();

    /**
     * Lets {@code RedisLock.usingWhen}, which has no parameter for options, treat a cancel as the options of its locks
     * say.
     */
    default LockOptions adjustToOwnOptions(LockOptions ofCall) {
        return ofCall;
    }

    default LockLostException createLossError(LockLoss loss) {
        return new LockLostException(key(), loss, isRevoked());
    }

    /** Reads the clock. The release may also discover that the key had vanished or belonged to another owner. */
    default @Nullable LockLostException errorIfLost() {
        return loss().map(this::createLossError).orElse(null);
    }
}
