package io.redislock.spring.boot.guide;

import io.redislock.reactor.ReactiveRedisLocks;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Mono;

/** Lets other packages call {@link ReportCache}, which the manual shows as package-private. */
public final class ReportCaches {

    private ReportCaches() {
    }

    public static Mono<String> report(ReactiveRedisLocks locks, ReactiveStringRedisTemplate redis, Mono<String> build,
            String id) {
        return new ReportCache(locks, redis, any -> build).get(id);
    }
}
