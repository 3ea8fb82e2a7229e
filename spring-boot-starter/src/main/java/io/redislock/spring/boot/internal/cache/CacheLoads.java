package io.redislock.spring.boot.internal.cache;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.Evictable;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import reactor.core.publisher.Mono;

/**
 * Lets one instance at a time load a cache entry, and keeps a load that an eviction has outdated from later callers.
 *
 * <p>Without this library, a caller that misses after an eviction runs its own loader, and so sees the change that the
 * eviction was for. If it waited for a load that began earlier, it would get the old value. An eviction therefore
 * deletes the entry's lock, even another instance's. An intact lock tells the holder that its value is still current:
 *
 * <pre>
 *   instance A   locks -- reads the old row ------------------- lock is gone: only its own caller gets the value
 *   instance B        changes the row, evicts, deletes the lock -- locks -- reads the new row -- stores
 * </pre>
 *
 * <p>An eviction does not wait for that deletion, since it may run on an event loop. A load on the same instance is
 * told directly. Clearing a cache reaches only such local loads, because an instance does not know which entries the
 * others are loading.
 */
public final class CacheLoads {

    private final ObjectProvider<ReactiveRedisLocks> locks;
    private final Supplier<LockOptions> options;
    /** The calls that are loading under a lock, by its key. */
    private final Map<String, CacheCall<?>> builders = new ConcurrentHashMap<>();
    private volatile @Nullable Locking locking;

    private record Locking(ReactiveRedisLocks locks, LockOptions options) {
    }

    /** Neither argument is asked before a cache is used. */
    public CacheLoads(ObjectProvider<ReactiveRedisLocks> locks, Supplier<LockOptions> options) {
        this.locks = locks;
        this.options = options;
    }

    <T> CompletableFuture<T> retrieve(CacheEntry entry, Supplier<CompletableFuture<T>> loader) {
        Locking present = locking();
        if (present == null || CacheLoad.isRunningOnThisThread(entry)) {
            return entry.cache().retrieve(entry.key(), loader);
        }
        return new CacheCall<>(present.locks, present.options, builders, entry, loader).result().toFuture();
    }

    /** The entry was evicted or replaced. Neither blocks nor throws. */
    void changed(String entryName) {
        String lockKey = CacheEntry.lockKey(entryName);
        CacheCall<?> builder = builders.get(lockKey);
        // The deletion goes first, or it could hit the lock of the flight that replaces the local one.
        Mono.fromSupplier(this::locking)
                .flatMap(present -> present.locks.release(lockKey, Evictable.ANY_OWNER))
                .onErrorComplete() // the locks log their own outages
                .subscribe();
        if (builder != null) {
            builder.evict();
        }
    }

    /** The caches with these names were cleared. */
    void cleared(Predicate<String> names) {
        // Listed first, so that the builders that replace these are spared.
        builders.values().stream().filter(builder -> names.test(builder.cacheName())).toList()
                .forEach(CacheCall::evict);
    }

    private @Nullable Locking locking() {
        if (locking == null) {
            locks.ifUnique(unique -> locking = new Locking(unique, options.get()));
        }
        return locking;
    }
}
