package io.redislock.examples.moving;

import java.util.concurrent.ThreadLocalRandom;

import io.redislock.reactor.ReactiveRedisLocks;
import org.redisson.api.RLockReactive;
import org.redisson.api.RedissonClient;
import reactor.core.publisher.Mono;

/**
 * For the time in which some instances lock with Redisson alone: work under its lock and that of this library. All
 * instances take them in the same order, so none waits for another in a circle.
 */
final class BothLocks {

    private final ReactiveRedisLocks locks;
    private final RedissonClient redisson;

    BothLocks(ReactiveRedisLocks locks, RedissonClient redisson) {
        this.locks = locks;
        this.redisson = redisson;
    }

    // snippet: both-locks
    <T> Mono<T> withBothLocks(String key, Mono<T> work) {
        RLockReactive old = redisson.reactive().getLock(key);
        return locks.withLock(key, lock -> {
            long owner = ThreadLocalRandom.current().nextLong(); // unique per call
            return Mono.usingWhen(
                    // cache() survives cancellation, so the lock cannot leak.
                    Mono.just(old.lock(owner).thenReturn(true).cache()),
                    locked -> locked.flatMap(acquired -> work),
                    // A failed unlock must not replace the result.
                    locked -> locked.onErrorReturn(true).flatMap(acquired -> old.unlock(owner)).onErrorComplete());
        });
    }
    // end
}
