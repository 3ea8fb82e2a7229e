package io.redislock.spring.boot.internal.cache;

import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.data.redis.cache.RedisCache;

/**
 * Stands in for a plain {@link RedisCache}. Changes go to that cache and not to {@code super}, where some versions of
 * Spring implement one method by another, so that an eviction would count twice.
 */
final class SingleFlightRedisCache extends RedisCache {

    private final RedisCache cache;
    private final CacheLoads loads;
    private final Runnable onUnfixedKey;

    SingleFlightRedisCache(RedisCache cache, CacheLoads loads, Runnable onUnfixedKey) {
        super(cache.getName(), cache.getNativeCache(), cache.getCacheConfiguration());
        this.cache = cache;
        this.loads = loads;
        this.onUnfixedKey = onUnfixedKey;
    }

    String entryName(Object key) {
        return createCacheKey(key);
    }

    @Override
    public <T> CompletableFuture<T> retrieve(Object key, Supplier<CompletableFuture<T>> loader) {
        FixedKeyCache fixed = new FixedKeyCache(cache, key);
        if (!fixed.isKeyFinal()) {
            onUnfixedKey.run();
        }
        return loads.retrieve(new CacheEntry(fixed, key, fixed.keyText()), loader);
    }

    @Override
    public void put(Object key, @Nullable Object value) {
        cache.put(key, value);
        loads.changed(entryName(key));
    }

    @Override
    public void evict(Object key) {
        cache.evict(key);
        loads.changed(entryName(key));
    }

    @Override
    public boolean evictIfPresent(Object key) {
        boolean present = cache.evictIfPresent(key);
        loads.changed(entryName(key));
        return present;
    }

    @Override
    public void clear() {
        cache.clear();
        loads.cleared(getName()::equals);
    }

    @Override
    public void clear(String keyPattern) {
        cache.clear(keyPattern);
        loads.cleared(getName()::equals);
    }

    @Override
    public boolean invalidate() {
        boolean hadEntries = cache.invalidate();
        loads.cleared(getName()::equals);
        return hadEntries;
    }
}
