package io.redislock.spring.boot.caches;

import static io.redislock.RedisLockException.unavailable;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import java.util.function.Supplier;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.core.ReactiveRedisTemplate;
import reactor.core.publisher.Mono;

/** The manual's recipes for a cache whose entries are rebuilt once. */
record Reports(ReactiveRedisLocks locks, ReactiveRedisTemplate<String, String> redis,
        Supplier<Mono<String>> builder) {

    static final LockOptions REBUILD =
            LockOptions.defaults().expiry(Duration.ofSeconds(5)).waitAtMost(Duration.ofSeconds(50));

    Mono<String> report(String tenant, String id) {
        String key = "report:" + tenant + ":" + id;
        return locks.singleFlight("rebuild:" + key, REBUILD,
                Mono.defer(() -> redis.opsForValue().get(key)),
                lock -> build(tenant, id).timeout(Duration.ofSeconds(20))
                        .delayUntil(built -> redis.opsForValue().set(key, built, Duration.ofMinutes(10))));
    }

    Mono<String> currentReport(String tenant, String id) {
        return redis.opsForValue().get("version:" + tenant + ":" + id).defaultIfEmpty("0")
                .flatMap(version -> report(tenant, id + ":v" + version));
    }

    Mono<Long> evict(String tenant, String id) {
        return redis.opsForValue().increment("version:" + tenant + ":" + id);
    }

    // snippet: flight-anyway
    Mono<String> reportAtAnyCost(String tenant, String id) {
        String key = "report:" + tenant + ":" + id;
        Mono<String> lookup = Mono.defer(() -> redis.opsForValue().get(key)).onErrorComplete(DataAccessException.class);
        return locks.singleFlight("rebuild:" + key, REBUILD, lookup,
                        lock -> build(tenant, id).timeout(Duration.ofSeconds(20))
                                .delayUntil(built -> redis.opsForValue().set(key, built, Duration.ofMinutes(10))
                                        .onErrorComplete(DataAccessException.class)))
                .onErrorResume(unavailable().or(LockLostException.class::isInstance),
                        noLock -> build(tenant, id).timeout(Duration.ofSeconds(20)));
    }
    // end

    private Mono<String> build(String tenant, String id) {
        return builder.get().map(text -> text + " of " + tenant);
    }
}
