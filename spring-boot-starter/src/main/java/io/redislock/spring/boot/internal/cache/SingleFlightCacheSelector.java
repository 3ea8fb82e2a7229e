package io.redislock.spring.boot.internal.cache;

import io.redislock.internal.protocol.WireText;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.cache.Cache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.data.redis.cache.RedisCache;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/** Wraps the caches that {@code redislock.single-flight-caches} selects. */
final class SingleFlightCacheSelector {

    /**
     * The caches that {@code *} leaves out, because local entries need no distributed lock. JCache may be distributed,
     * but has no asynchronous loads. The classes are listed by name because their libraries are optional.
     */
    private static final Set<String> IN_PROCESS_CACHE_CLASSES = Set.of(
            "org.springframework.cache.caffeine.CaffeineCache",
            "org.springframework.cache.concurrent.ConcurrentMapCache",
            "org.springframework.cache.jcache.JCacheCache",
            "org.springframework.cache.support.NoOpCache",
            "org.cache2k.extra.spring.SpringCache2kCache");

    private final Set<String> selectedNames;
    private final CacheLoadCoordinator loads;
    private final Set<RedisCacheWriterAndName> wrappedRedisCaches = ConcurrentHashMap.newKeySet();
    private final Set<Class<?>> warnedClasses = ConcurrentHashMap.newKeySet();

    SingleFlightCacheSelector(Set<String> selectedNames, CacheLoadCoordinator loads) {
        this.selectedNames = selectedNames;
        this.loads = loads;
    }

    boolean isSelected(String name, Cache cache) {
        return selectedNames.contains(name) || selectedNames.contains("*") && !isInProcessCache(cache);
    }

    Cache wrapIfSelected(String name, Cache cache) {
        if (!isSelected(name, cache) || isAlreadyWrapped(cache)) {
            return cache;
        }
        Cache target = cache.getClass() == TransactionAwareCacheDecorator.class
                ? ((TransactionAwareCacheDecorator) cache).getTargetCache() : cache;
        Runnable onUnfixedKey = selectedNames.contains(name) ? () -> { } : () -> warnOfThreadLocalKeys(name, target);
        // The wrappers are handwritten, because a generated proxy could not intercept final methods. Each extends a
        // class that Actuator knows, because Actuator chooses a cache's metrics by its class.
        if (target.getClass() != RedisCache.class) {
            return new SingleFlightCacheDecorator(cache, loads, onUnfixedKey);
        }
        RedisCache wrapper = new SingleFlightRedisCache((RedisCache) target, loads, onUnfixedKey);
        RedisCacheWriterAndName identity = new RedisCacheWriterAndName(wrapper.getNativeCache(), wrapper.getName());
        // This runs for every cache access, so contains() is tried first: unlike add(), it does not lock the set.
        if (!wrappedRedisCaches.contains(identity)) {
            wrappedRedisCaches.add(identity);
        }
        return target == cache ? wrapper : new TransactionAwareCacheDecorator(wrapper);
    }

    /**
     * Two cache managers may return the same cache. A second wrapper would call the first from another thread, where a
     * key that depends on a thread-local would be wrong.
     */
    private boolean isAlreadyWrapped(Cache cache) {
        if (cache instanceof SingleFlightRedisCache || cache instanceof SingleFlightCacheDecorator) {
            return true;
        }
        if (cache instanceof TransactionAwareCacheDecorator aware) {
            return isAlreadyWrapped(aware.getTargetCache());
        }
        return !(cache instanceof RedisCache) && RedisCacheWriterAndName.of(cache).filter(wrappedRedisCaches::contains)
                .isPresent();
    }

    private static boolean isInProcessCache(Cache cache) {
        if (cache instanceof TransactionAwareCacheDecorator aware) {
            return isInProcessCache(aware.getTargetCache());
        }
        for (Class<?> type = cache.getClass(); type != null; type = type.getSuperclass()) {
            if (IN_PROCESS_CACHE_CLASSES.contains(type.getName())) {
                return true;
            }
        }
        return false;
    }

    private void warnOfThreadLocalKeys(String name, Cache cache) {
        Class<?> custom = cache.getClass() == RedisCache.class ? cache.getNativeCache().getClass() : cache.getClass();
        if (warnedClasses.add(custom)) {
            LOG.warn("redislock.single-flight-caches=* selects the cache {}, whose {} is then also called on other "
                    + "threads. If its keys depend on a thread-local, tenants can get each other's values. List the "
                    + "caches by name, and leave out any with such keys.", WireText.shown(name), custom.getName());
        }
    }
}
