package io.redislock.spring.boot.internal.cache;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import reactor.core.publisher.Mono;

/**
 * Lets only one application instance at a time load a cache entry, under a lock for that entry. It also keeps a load
 * that began before an eviction from serving the callers who arrive after it.
 *
 * <p>An application typically changes a row and then evicts its cache entry. With a plain cache, the next caller runs
 * its own loader and sees the new row. With a lock, that caller might wait for a load that has already read the old
 * row. An eviction therefore deletes the entry's lock, even if another instance holds it, and a loaded value is current
 * only if its instance still has the lock:
 *
 * <pre>
 *   instance A   locks -- reads the old row ------------------- lock is gone: only its own caller gets the value
 *   instance B        changes the row, evicts, deletes the lock -- locks -- reads the new row -- stores
 * </pre>
 *
 * <p>The lock is deleted in the background, because an eviction may run on an event loop and must not block. A load on
 * another instance can therefore still serve its old value until the deletion reaches Redis. A load on the evicting
 * instance is marked as stale at once.
 *
 * <p>Clearing a whole cache ends its {@link CacheGeneration} instead, which loads on other instances notice when their
 * loader has returned.
 */
public final class CacheLoadCoordinator {

    private final ObjectProvider<ReactiveRedisLocks> locks;
    private final Supplier<LockOptions> options;
    /** The calls that are loading an entry under its lock, by the lock's key. */
    private final Map<String, SingleFlightCacheCall<?>> loadingCalls = new ConcurrentHashMap<>();
    private volatile @Nullable LocksAndOptions resolvedLocks;

    private record LocksAndOptions(ReactiveRedisLocks locks, LockOptions options) {
    }

    /** The locks and the options are resolved only when a cache is first used. */
    public CacheLoadCoordinator(ObjectProvider<ReactiveRedisLocks> locks, Supplier<LockOptions> options) {
        this.locks = locks;
        this.options = options;
    }

    <T> CompletableFuture<T> retrieveWithSingleFlight(CacheEntryReference entry,
            Supplier<CompletableFuture<T>> loader) {
        LocksAndOptions resolved = resolveLocks();
        if (resolved == null || PerCallerCacheEntryLoad.isRunningOnThisThread(entry)) {
            return entry.cache().retrieve(entry.key(), loader);
        }
        return new SingleFlightCacheCall<>(resolved.locks, resolved.options, loadingCalls, entry, loader)
                .getFromCacheOrLoad().toFuture();
    }

    /** Makes any running load of an evicted or replaced entry stale. This method neither blocks nor throws. */
    void invalidateLoadOf(String entryName) {
        String lockKey = CacheEntryReference.lockKey(entryName);
        SingleFlightCacheCall<?> loadingCall = loadingCalls.get(lockKey);
        // The deletion is requested before the local load is told. Telling it makes the waiting callers acquire the
        // lock again, and a later deletion could remove that new lock.
        deleteInBackground(lockKey);
        if (loadingCall != null) {
            loadingCall.onEviction();
        }
    }

    /** Makes all running loads of a cleared cache stale. This method neither blocks nor throws. */
    void invalidateLoadsIn(String cacheName) {
        deleteInBackground(CacheGeneration.key(cacheName));
        // Marking a load wakes its waiting callers, and one of them may start a new load at once. The loads are copied
        // to a list first, so that the new one is not marked too.
        loadingCalls.values().stream().filter(loadingCall -> cacheName.equals(loadingCall.cacheName())).toList()
                .forEach(SingleFlightCacheCall::onEviction);
    }

    private void deleteInBackground(String key) {
        Mono.fromSupplier(this::resolveLocks)
                .flatMap(resolved -> resolved.locks.release(key, ExpectedLockDeletionMarker.ANY_OWNER))
                // The deletion fails if Redis is down, and the locks already log that outage.
                .onErrorComplete()
                .subscribe();
    }

    private @Nullable LocksAndOptions resolveLocks() {
        if (resolvedLocks == null) {
            locks.ifUnique(unique -> resolvedLocks = new LocksAndOptions(unique, options.get()));
        }
        return resolvedLocks;
    }
}
