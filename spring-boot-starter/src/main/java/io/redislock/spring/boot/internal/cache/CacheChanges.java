package io.redislock.spring.boot.internal.cache;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.data.redis.cache.RedisCache;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Changes a cache, and then outdates the loads that the change concerns. {@code evictIfPresent} and {@code invalidate}
 * take effect at once, whereas the others may wait for a transaction.
 *
 * @param entryName gives the {@link CacheEntry#name()} of a key
 */
record CacheChanges(Cache cache, CacheLoads loads, Function<Object, String> entryName) {

    void put(Object key, @Nullable Object value) {
        cache.put(key, value);
        onceApplied(() -> changed(key));
    }

    void evict(Object key) {
        cache.evict(key);
        onceApplied(() -> changed(key));
    }

    boolean evictIfPresent(Object key) {
        boolean present = cache.evictIfPresent(key);
        changed(key);
        return present;
    }

    void clear() {
        cache.clear();
        onceApplied(this::cleared);
    }

    boolean invalidate() {
        boolean hadEntries = cache.invalidate();
        cleared();
        return hadEntries;
    }

    void cleared() {
        loads.cleared(cache.getName()::equals);
    }

    private void changed(Object key) {
        loads.changed(entryName.apply(key));
    }

    /** An unknown decorator may hide a transaction-aware cache, so its change counts both now and at the commit. */
    private void onceApplied(Runnable action) {
        boolean inTransaction = TransactionSynchronizationManager.isSynchronizationActive();
        if (inTransaction && !(cache instanceof RedisCache)) {
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() {
                    action.run();
                }
            });
        }
        if (!inTransaction || !(cache instanceof TransactionAwareCacheDecorator)) {
            action.run();
        }
    }
}
