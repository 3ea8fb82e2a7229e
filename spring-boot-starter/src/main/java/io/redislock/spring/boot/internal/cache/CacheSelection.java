package io.redislock.spring.boot.internal.cache;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.Log;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.cache.Cache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.data.redis.cache.RedisCache;

/**
 * Decides which caches load through {@link CacheLoads}, and what stands in for them. They get no proxies, because they
 * have final methods, and Actuator picks a cache's meters by its class.
 *
 * <p>A manager may hand out the caches of another, which are wrapped already. A second wrapper would call the first on
 * other threads, where it would fix the wrong key.
 */
final class CacheSelection {

    private static final Log LOG = Log.of(ReactiveRedisLocks.class);
    /** By name, because their libraries are optional. JCache may be shared, but has no asynchronous loads. */
    private static final Set<String> IN_PROCESS = Set.of(
            "org.springframework.cache.caffeine.CaffeineCache",
            "org.springframework.cache.concurrent.ConcurrentMapCache",
            "org.springframework.cache.jcache.JCacheCache",
            "org.springframework.cache.support.NoOpCache",
            "org.cache2k.extra.spring.SpringCache2kCache");

    private final Set<String> names;
    private final CacheLoads loads;
    private final Set<RedisStorage> wrapped = ConcurrentHashMap.newKeySet();
    private final Set<Class<?>> warnedOf = ConcurrentHashMap.newKeySet();

    CacheSelection(Set<String> names, CacheLoads loads) {
        this.names = names;
        this.loads = loads;
    }

    /** @param name what the manager was asked for */
    Cache wrapIfSelected(String name, Cache cache) {
        boolean named = names.contains(name);
        if (!named && (!names.contains("*") || isInProcess(cache)) || isWrapped(cache)) {
            return cache;
        }
        Cache target = cache.getClass() == TransactionAwareCacheDecorator.class
                ? ((TransactionAwareCacheDecorator) cache).getTargetCache() : cache;
        Runnable onUnfixedKey = named ? () -> { } : () -> warnOfThreadLocalKeys(name, target);
        if (target.getClass() != RedisCache.class) {
            return new SingleFlightDecorator(cache, loads, onUnfixedKey);
        }
        RedisCache standIn = new SingleFlightRedisCache((RedisCache) target, loads, onUnfixedKey);
        RedisStorage storage = new RedisStorage(standIn.getNativeCache(), standIn.getName());
        if (!wrapped.contains(storage)) { // spares every hit the lock that adding takes
            wrapped.add(storage);
        }
        return target == cache ? standIn : new TransactionAwareCacheDecorator(standIn);
    }

    private boolean isWrapped(Cache cache) {
        if (cache instanceof SingleFlightRedisCache || cache instanceof SingleFlightDecorator) {
            return true;
        }
        if (cache instanceof TransactionAwareCacheDecorator aware) {
            return isWrapped(aware.getTargetCache());
        }
        return !(cache instanceof RedisCache) && RedisStorage.of(cache).filter(wrapped::contains).isPresent();
    }

    private static boolean isInProcess(Cache cache) {
        if (cache instanceof TransactionAwareCacheDecorator aware) {
            return isInProcess(aware.getTargetCache());
        }
        for (Class<?> type = cache.getClass(); type != null; type = type.getSuperclass()) {
            if (IN_PROCESS.contains(type.getName())) {
                return true;
            }
        }
        return false;
    }

    private void warnOfThreadLocalKeys(String name, Cache cache) {
        Class<?> custom = cache.getClass() == RedisCache.class ? cache.getNativeCache().getClass() : cache.getClass();
        if (warnedOf.add(custom)) {
            LOG.warn("redislock.single-flight-caches=* selects the cache {}, whose {} is then also called on other "
                    + "threads. If its keys depend on a thread-local, tenants can get each other's values. List the "
                    + "caches by name, and leave out any with such keys.", WireText.shown(name), custom.getName());
        }
    }
}
