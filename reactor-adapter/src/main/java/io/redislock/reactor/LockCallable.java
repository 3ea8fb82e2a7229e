package io.redislock.reactor;

import org.jspecify.annotations.Nullable;

/**
 * Blocking work under a lock, for {@link ReactiveRedisLocks#withLockCallable(String, LockCallable)}.
 *
 * @param <T> the type of the result
 */
@FunctionalInterface
public interface LockCallable<T> {

    /**
     * Does the work, on a thread that may block.
     *
     * @param lock not released before this method returns
     * @return the result, or {@code null} for none
     * @throws Exception to fail the call with it
     */
    @Nullable T call(RedisLock lock) throws Exception;
}
