package io.redislock.spring.boot.internal.cache;

import java.util.Optional;
import org.springframework.cache.Cache;
import org.springframework.data.redis.cache.RedisCacheWriter;

/**
 * Identifies a {@code RedisCache} by its writer and its name, which stay visible even if the application wraps the
 * cache in its own decorator.
 */
record RedisCacheWriterAndName(RedisCacheWriter writer, String name) {

    static Optional<RedisCacheWriterAndName> of(Cache cache) {
        try {
            return cache.getNativeCache() instanceof RedisCacheWriter writer
                    ? Optional.of(new RedisCacheWriterAndName(writer, cache.getName())) : Optional.empty();
        } catch (RuntimeException | Error none) {
            // A custom cache may leave getNativeCache() unimplemented, because Spring's caching advice does not need
            // it. Error is caught too, because Kotlin's TODO() stub throws NotImplementedError.
            return Optional.empty();
        }
    }
}
