package io.redislock.spring.boot.internal.cache;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.data.redis.cache.RedisCache;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Applies a put, eviction or clearing to a cache, and then reports it to the {@link CacheLoadCoordinator}. A
 * transaction-aware cache defers {@code put}, {@code evict} and {@code clear} until the commit, so their report is
 * deferred too. {@code evictIfPresent} and {@code invalidate} always take effect at once.
 *
 * @param entryName maps a cache key to the {@link CacheEntryReference#name()} of its entry
 */
record LoadInvalidatingCacheUpdater(Cache cache, CacheLoadCoordinator loads, Function<Object, String> entryName) {

    void put(Object key, @Nullable Object value) {
        cache.put(key, value);
        runNowOrAfterCommit(() -> invalidateRunningLoad(key));
    }

    void evict(Object key) {
        cache.evict(key);
        runNowOrAfterCommit(() -> invalidateRunningLoad(key));
    }

    boolean evictIfPresent(Object key) {
        boolean wasPresent = cache.evictIfPresent(key);
        invalidateRunningLoad(key);
        return wasPresent;
    }

    void clear() {
        cache.clear();
        runNowOrAfterCommit(this::invalidateAllRunningLoads);
    }

    boolean invalidate() {
        boolean hadEntries = cache.invalidate();
        invalidateAllRunningLoads();
        return hadEntries;
    }

    void invalidateAllRunningLoads() {
        loads.invalidateLoadsIn(cache.getName());
    }

    private void invalidateRunningLoad(Object key) {
        loads.invalidateLoadOf(entryName.apply(key));
    }

    /**
     * Runs the action when a change to the cache takes effect. In a transaction, a cache of an unknown class may hide a
     * transaction-aware one, so the action then runs both now and after the commit.
     */
    private void runNowOrAfterCommit(Runnable action) {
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
