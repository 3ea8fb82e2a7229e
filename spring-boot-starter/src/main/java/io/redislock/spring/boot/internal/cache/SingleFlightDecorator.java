package io.redislock.spring.boot.internal.cache;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ObjectUtils;

/**
 * Stands in for a cache whose real keys are unknown. It extends the one decorator that Actuator looks through, but
 * passes every operation to the cache, which may or may not wait for a transaction.
 */
final class SingleFlightDecorator extends TransactionAwareCacheDecorator {

    private final Cache cache;
    private final CacheLoads loads;
    private final Runnable onUnfixedKey;

    SingleFlightDecorator(Cache cache, CacheLoads loads, Runnable onUnfixedKey) {
        super(cache instanceof TransactionAwareCacheDecorator aware ? aware.getTargetCache() : cache);
        this.cache = cache;
        this.loads = loads;
        this.onUnfixedKey = onUnfixedKey;
    }

    @Override
    public <T> CompletableFuture<T> retrieve(Object key, Supplier<CompletableFuture<T>> loader) {
        onUnfixedKey.run();
        return loads.retrieve(new CacheEntry(cache, key, entryName(key)), loader);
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
        cache.put(key, value);
        onceApplied(() -> loads.changed(entryName(key)));
    }

    @Override
    public void evict(Object key) {
        cache.evict(key);
        onceApplied(() -> loads.changed(entryName(key)));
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
        onceApplied(() -> loads.cleared(cache.getName()::equals));
    }

    @Override
    public boolean invalidate() {
        boolean hadEntries = cache.invalidate();
        loads.cleared(cache.getName()::equals);
        return hadEntries;
    }

    private String entryName(Object key) {
        return getName() + "::" + ObjectUtils.nullSafeToString(key);
    }

    private void onceApplied(Runnable action) {
        if (cache instanceof TransactionAwareCacheDecorator
                && TransactionSynchronizationManager.isSynchronizationActive()) {
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() {
                    action.run();
                }
            });
        } else {
            action.run();
        }
    }
}
