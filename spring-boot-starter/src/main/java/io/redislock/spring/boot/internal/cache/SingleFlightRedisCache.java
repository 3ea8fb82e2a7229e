package io.redislock.spring.boot.internal.cache;

import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.data.redis.cache.RedisCache;

/**
 * The single-flight wrapper for a plain {@link RedisCache}.
 *
 * <p>Puts and evictions go to the wrapped cache and not to {@code super}. Some versions of Spring implement one of
 * these methods by calling another, so the change would reach a second override, and be reported twice.
 */
final class SingleFlightRedisCache extends RedisCache {

    private final RedisCache cache;
    private final CacheLoadCoordinator loads;
    private final LoadInvalidatingCacheUpdater updater;
    private final Runnable onUnfixedKey;

    SingleFlightRedisCache(RedisCache cache, CacheLoadCoordinator loads, Runnable onUnfixedKey) {
        super(cache.getName(), cache.getNativeCache(), cache.getCacheConfiguration());
        this.cache = cache;
        this.loads = loads;
        this.updater = new LoadInvalidatingCacheUpdater(cache, loads, this::toRedisKey);
        this.onUnfixedKey = onUnfixedKey;
    }

    String toRedisKey(Object key) {
        return createCacheKey(key);
    }

    @Override
    public <T> CompletableFuture<T> retrieve(Object key, Supplier<CompletableFuture<T>> loader) {
        FixedKeyRedisCache fixed = new FixedKeyRedisCache(cache, key);
        if (!fixed.isKeyUnchangedByCacheWriter()) {
            onUnfixedKey.run();
        }
        return loads.retrieveWithSingleFlight(new CacheEntryReference(fixed, key, fixed.keyText()), loader);
    }

    @Override
    public void put(Object key, @Nullable Object value) {
        updater.put(key, value);
    }

    @Override
    public void evict(Object key) {
        updater.evict(key);
    }

    @Override
    public boolean evictIfPresent(Object key) {
        return updater.evictIfPresent(key);
    }

    @Override
    public void clear() {
        updater.clear();
    }

    @Override
    public void clear(String keyPattern) {
        cache.clear(keyPattern);
        updater.invalidateAllRunningLoads();
    }

    @Override
    public boolean invalidate() {
        return updater.invalidate();
    }
}
