package io.redislock.spring.boot.internal.cache;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.data.redis.cache.RedisCache;
import org.springframework.util.ClassUtils;
import org.springframework.util.ObjectUtils;

/**
 * The single-flight wrapper for the caches that do not get a {@link SingleFlightRedisCache}.
 *
 * <p>It extends {@link TransactionAwareCacheDecorator} only so that Actuator can find the cache inside, which it does
 * for no other decorator. Every operation is passed to the wrapped cache, which decides for itself whether to wait for
 * a commit.
 */
final class SingleFlightCacheDecorator extends TransactionAwareCacheDecorator {

    private final Cache cache;
    private final CacheLoadCoordinator loads;
    private final LoadInvalidatingCacheUpdater updater;
    private final Runnable onUnfixedKey;
    /**
     * A shortcut past the wrapped cache, so that the Redis key is computed on the caller's thread; see
     * {@link FixedKeyRedisCache}. It is {@code null} unless the wrapped cache merely forwards
     * {@code retrieve(key, loader)} to a plain {@code RedisCache}.
     */
    private final @Nullable SingleFlightRedisCache plainRedisCache;

    SingleFlightCacheDecorator(Cache cache, CacheLoadCoordinator loads, Runnable onUnfixedKey) {
        super(cache instanceof TransactionAwareCacheDecorator aware ? aware.getTargetCache() : cache);
        this.cache = cache;
        this.loads = loads;
        this.updater = new LoadInvalidatingCacheUpdater(cache, loads, this::entryName);
        this.onUnfixedKey = onUnfixedKey;
        this.plainRedisCache = getTargetCache().getClass() == RedisCache.class && inheritsPassThroughRetrieve(cache)
                ? new SingleFlightRedisCache((RedisCache) getTargetCache(), loads, onUnfixedKey) : null;
    }

    @Override
    public <T> CompletableFuture<T> retrieve(Object key, Supplier<CompletableFuture<T>> loader) {
        if (plainRedisCache != null) {
            return plainRedisCache.retrieve(key, loader);
        }
        onUnfixedKey.run();
        return loads.retrieveWithSingleFlight(new CacheEntryReference(cache, key, entryName(key)), loader);
    }

    @Override
    public @Nullable CompletableFuture<?> retrieve(Object key) {
        return cache.retrieve(key);
    }

    @Override
    public @Nullable ValueWrapper get(Object key) {
        return cache.get(key);
    }

    @Override
    public <T> @Nullable T get(Object key, @Nullable Class<T> type) {
        return cache.get(key, type);
    }

    @Override
    public <T> @Nullable T get(Object key, Callable<T> loader) {
        return cache.get(key, loader);
    }

    @Override
    public @Nullable ValueWrapper putIfAbsent(Object key, @Nullable Object value) {
        return cache.putIfAbsent(key, value);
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
    public boolean invalidate() {
        return updater.invalidate();
    }

    private static boolean inheritsPassThroughRetrieve(Cache decorator) {
        return ClassUtils.getMethod(decorator.getClass(), "retrieve", Object.class, Supplier.class)
                .getDeclaringClass() == TransactionAwareCacheDecorator.class;
    }

    private String entryName(Object key) {
        return plainRedisCache != null ? plainRedisCache.toRedisKey(key)
                : getName() + "::" + ObjectUtils.nullSafeToString(key);
    }
}
