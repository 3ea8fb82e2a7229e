package io.redislock.spring.boot.internal.cache;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import java.time.Duration;
import java.util.HexFormat;
import java.util.concurrent.ThreadLocalRandom;
import reactor.core.publisher.Mono;

/**
 * Tells a load whether any instance has cleared its cache meanwhile. That instance cannot delete the locks of the
 * running loads, because it does not know their entries. So all loads of a cache share one key with a random value, and
 * clearing deletes that key in the same way as a lock. A load is current if the value is the same at its start and end.
 */
final class CacheGeneration {

    /** Applies if the wait for a load is all but unlimited. */
    private static final Duration MAX_EXPIRY = Duration.ofDays(1);

    private CacheGeneration() {
    }

    static String key(String cacheName) {
        return CacheEntryReference.lockKey(cacheName + ":redislock-generation");
    }

    /**
     * Reads the generation, and emits a check that tells whether it has ended since. Neither fails: if Redis is
     * unavailable, the load counts as current, as one without a lock does.
     *
     * <p>Call this on the caller's thread, where a decorator of the locks may read a thread-local tenant.
     */
    static Mono<Mono<Boolean>> watch(ReactiveRedisLocks locks, LockOptions options, String cacheName) {
        String key = key(cacheName);
        // The key outlasts the longest hold of a load's lock.
        Duration expiry = Durations.min(options.maxHold().orElseThrow().plus(options.expiry()), MAX_EXPIRY);
        // Only a value that looks like a generated owner value is ever deleted.
        String candidate = randomHex() + randomHex();
        Mono<String> query = locks.query(key);
        Mono<Boolean> create = locks.take(key, candidate, expiry);
        return Mono.defer(() -> query.filterWhen(present -> locks.extend(key, present, expiry))
                .switchIfEmpty(create.flatMap(created -> created ? Mono.empty() : query))
                .defaultIfEmpty(candidate)
                .map(first -> query.map(last -> !last.equals(first)).defaultIfEmpty(true).onErrorReturn(false))
                .onErrorReturn(Mono.just(false))
                .contextWrite(ExpectedLockDeletionMarker::mark));
    }

    private static String randomHex() {
        return HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextLong());
    }
}
