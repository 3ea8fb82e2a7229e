package io.redislock.spring.boot.internal.cache;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import reactor.core.publisher.Mono;

/**
 * Lets only one application instance at a time load a cache entry, by means of a Redis lock for that entry. Also keeps
 * a load that began before an eviction from serving the callers who arrive after it.
 *
 * <p>An application typically changes a row and then evicts its cache entry. With a plain cache, the next caller runs
 * its own loader and sees the new row. With a lock, that caller might instead wait for a load that has already read the
 * old row. To prevent this, an eviction deletes the entry's lock, even if another instance holds it. The loading
 * instance treats its value as current only if it still has the lock:
 *
 * <pre>
 *   instance A   locks -- reads the old row ------------------- lock is gone: only its own caller gets the value
 *   instance B        changes the row, evicts, deletes the lock -- locks -- reads the new row -- stores
 * </pre>
 *
 * <p>The lock is deleted in the background, because an eviction may run on an event loop and must not block. A load on
 * another instance can therefore still serve its old value until the deletion reaches Redis. A load on the evicting
 * instance has no such gap, because the eviction marks it as stale at once.
 *
 * <p>Clearing a whole cache affects only the loads on the instance that clears it. That instance does not know which
 * entries the other instances are loading, so it cannot delete their locks.
 */
public final class CacheLoadCoordinator {

    private final ObjectProvider<ReactiveRedisLocks> locks;
    private final Supplier<LockOptions> options;
    /** The calls on this instance that are currently loading an entry under its lock, by the lock's key. */
    private final Map<String, SingleFlightCacheCall<?>> loadingCalls = new ConcurrentHashMap<>();
    private volatile @Nullable LocksAndOptions resolvedLocks;

    private record LocksAndOptions(ReactiveRedisLocks locks, LockOptions options) {
    }

    /** Creates the coordinator. The locks and the options are resolved only when a cache is first used. */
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

    /**
     * Handles the eviction or replacement of a cache entry, so that a load of the entry that is still running treats
     * its value as stale. A load in this process is notified directly. A load in another process finds out because the
     * entry's lock is deleted, which is done in the background. This method neither blocks nor throws.
     */
    void invalidateRunningLoadAndDeleteLock(String entryName) {
        String lockKey = CacheEntryReference.lockKey(entryName);
        SingleFlightCacheCall<?> loadingCall = loadingCalls.get(lockKey);
        // Request the deletion of the lock first, and only then notify the load in this process. The notification makes
        // the waiting callers acquire the lock again for a new load. In the opposite order, the deletion could remove
        // that new lock.
        Mono.fromSupplier(this::resolveLocks)
                .flatMap(resolved -> resolved.locks.release(lockKey, ExpectedLockDeletionMarker.ANY_OWNER))
                // Deleting the lock fails if Redis is down. Ignore the error here, because ReactiveRedisLocks already
                // logs the outage.
                .onErrorComplete()
                .subscribe();
        if (loadingCall != null) {
            loadingCall.markLoadOutdatedAndWakeWaiters();
        }
    }

    /**
     * Tells the running loads in this process that their cache was cleared, so that their values count as stale.
     *
     * @param names accepts the names of the caches that were cleared
     */
    void invalidateRunningLoadsOfCaches(Predicate<String> names) {
        // A cache has just been cleared, so its running loads must be marked as stale. Marking a load wakes the callers
        // that wait for it, and one of them may start a new load at once. So copy the running loads to a list first.
        // Otherwise the iteration could reach the new load, and wrongly mark its fresh value as stale.
        loadingCalls.values().stream().filter(loadingCall -> names.test(loadingCall.cacheName())).toList()
                .forEach(SingleFlightCacheCall::markLoadOutdatedAndWakeWaiters);
    }

    private @Nullable LocksAndOptions resolveLocks() {
        if (resolvedLocks == null) {
            locks.ifUnique(unique -> resolvedLocks = new LocksAndOptions(unique, options.get()));
        }
        return resolvedLocks;
    }
}
