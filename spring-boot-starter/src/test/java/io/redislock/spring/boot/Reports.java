package io.redislock.spring.boot;

import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.springframework.cache.Cache;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.core.ReactiveRedisTemplate;
import reactor.core.publisher.Mono;

/** The manual's recipes for a cache whose entries are rebuilt once. */
record Reports(ReactiveRedisLocks locks, ReactiveRedisTemplate<String, String> redis, Cache cache,
        Supplier<Mono<String>> builder) {

    // snippet: flight-template
    Mono<String> report(String tenant, String id) {
        String key = "report:" + tenant + ":" + id;
        return locks.singleFlight("rebuild:" + key,
                Mono.defer(() -> redis.opsForValue().get(key)),
                lock -> build(tenant, id)
                        .delayUntil(built -> redis.opsForValue().set(key, built, Duration.ofMinutes(10))));
    }
    // end

    // snippet: flight-cache
    Mono<String> cachedReport(String tenant, String id) {
        String key = tenant + ":" + id;
        Mono<String> lookup = Mono.defer(() -> Mono.justOrEmpty(cache.retrieve(key)))
                .flatMap(Mono::fromFuture)
                .mapNotNull(found -> (String) (found instanceof Cache.ValueWrapper wrapper ? wrapper.get() : found));
        return locks.singleFlight("rebuild:" + cache.getName() + ":" + key, lookup, lock -> build(tenant, id)
                .flatMap(built -> Mono.fromFuture( // not put(), which either blocks or does not await the write
                        cache.retrieve(key, () -> CompletableFuture.completedFuture(built)))));
    }
    // end

    // snippet: flight-versioned
    Mono<String> currentReport(String tenant, String id) {
        return redis.opsForValue().get("version:" + tenant + ":" + id).defaultIfEmpty("0")
                .flatMap(version -> report(tenant, id + ":v" + version));
    }

    Mono<Long> evict(String tenant, String id) {
        return redis.opsForValue().increment("version:" + tenant + ":" + id);
    }
    // end

    // snippet: flight-anyway
    Mono<String> reportAtAnyCost(String tenant, String id) {
        String key = "report:" + tenant + ":" + id;
        Mono<String> lookup = Mono.defer(() -> redis.opsForValue().get(key)).onErrorComplete(DataAccessException.class);
        return locks.singleFlight("rebuild:" + key, lookup, lock -> build(tenant, id)
                        .delayUntil(built -> redis.opsForValue().set(key, built, Duration.ofMinutes(10))
                                .onErrorComplete(DataAccessException.class)))
                .onErrorResume(LockUnavailableException.class, unavailable -> build(tenant, id));
    }
    // end

    private Mono<String> build(String tenant, String id) {
        return builder.get().map(text -> text + " of " + tenant);
    }
}
