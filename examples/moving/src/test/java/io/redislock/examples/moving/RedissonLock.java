package io.redislock.examples.moving;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;

import io.redislock.LockOptions;
import org.redisson.api.RLock;
import org.redisson.api.RLockReactive;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;
import reactor.core.publisher.Mono;

/** Redisson's types of locks, as applications use them, and their equivalents. */
enum RedissonLock {

    PLAIN(blockingOn(redisson -> redisson.getLock("a")), LockOptions.defaults(), "a"),
    REACTIVE(RedissonLock::reactive, LockOptions.defaults(), "a"),
    FAIR(blockingOn(redisson -> redisson.getFairLock("a")), LockOptions.defaults(), "a"),
    FENCED(blockingOn(redisson -> redisson.getFencedLock("a")), LockOptions.defaults().fenced(), "a"),
    READ(blockingOn(redisson -> redisson.getReadWriteLock("a").readLock()), LockOptions.defaults().readLock(), "a"),
    WRITE(blockingOn(redisson -> redisson.getReadWriteLock("a").writeLock()), LockOptions.defaults(), "a"),
    MULTI(blockingOn(redisson -> redisson.getMultiLock(redisson.getLock("b"), redisson.getLock("a"))),
            LockOptions.defaults(), "b", "a"),
    RED(blockingOn(RedissonLock::redLock), LockOptions.defaults(), "a"),
    SEMAPHORE(RedissonLock::semaphore, LockOptions.defaults().permits(RedissonLock.PERMITS), "a"),
    EXPIRABLE_SEMAPHORE(RedissonLock::expirableSemaphore, LockOptions.defaults().permits(RedissonLock.PERMITS), "a");

    private static final int PERMITS = 2;

    final Function<RedissonClient, Version> oldCode;
    final LockOptions options;
    final List<String> keys;

    RedissonLock(Function<RedissonClient, Version> oldCode, LockOptions options, String... keys) {
        this.oldCode = oldCode;
        this.options = options;
        this.keys = List.of(keys);
    }

    private static Function<RedissonClient, Version> blockingOn(Function<RedissonClient, RLock> lock) {
        return redisson -> Version.blockingOn(() -> lock.apply(redisson));
    }

    private static Version reactive(RedissonClient redisson) {
        RLockReactive lock = redisson.reactive().getLock("a");
        return (wait, work) -> Mono.defer(() -> {
            long owner = ThreadLocalRandom.current().nextLong();
            return Mono.usingWhen(lock.tryLock(wait.toMillis(), -1, MILLISECONDS, owner).filter(locked -> locked),
                    locked -> Version.async(work), locked -> lock.unlock(owner)).defaultIfEmpty(false);
        });
    }

    /** Three keys stand in for three servers. */
    @SuppressWarnings("deprecation")
    private static RLock redLock(RedissonClient redisson) {
        return redisson.getRedLock(redisson.getLock("a:1"), redisson.getLock("a:2"), redisson.getLock("a:3"));
    }

    private static Version semaphore(RedissonClient redisson) {
        RSemaphore permits = redisson.getSemaphore("a");
        permits.trySetPermits(PERMITS);
        return (wait, work) -> Version.blocking(() -> permits.tryAcquire(wait) && Version.run(work, permits::release));
    }

    private static Version expirableSemaphore(RedissonClient redisson) {
        RPermitExpirableSemaphore permits = redisson.getPermitExpirableSemaphore("a");
        permits.trySetPermits(PERMITS);
        return (wait, work) -> Version.blocking(() -> {
            String permit = permits.tryAcquire(wait.toMillis(), 600_000, MILLISECONDS);
            return permit != null && Version.run(work, () -> permits.release(permit));
        });
    }
}
