package io.redislock.reactor.internal.work;

import io.redislock.LockLoss;
import io.redislock.reactor.RedisLock;
import java.util.Optional;
import reactor.core.publisher.Mono;

/** Calls only public methods of the {@link RedisLock}, because it may be a decorator or a mock. */
public record SingleLockGuard(RedisLock handle) implements LockProtectingWork {

    @Override
    public String key() {
        return handle.key();
    }

    @Override
    public boolean isAcquired() {
        return handle.isAcquired();
    }

    @Override
    public Mono<LockLoss> lost() {
        return handle.lost();
    }

    @Override
    public Optional<LockLoss> loss() {
        return handle.loss();
    }

    @Override
    public boolean isRevoked() {
        return handle.isRevoked();
    }

    @Override
    public Mono<Boolean> release() {
        return handle.release();
    }
}
