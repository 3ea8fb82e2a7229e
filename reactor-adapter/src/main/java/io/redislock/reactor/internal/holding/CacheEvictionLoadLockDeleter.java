package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Deletes the locks of evicted cache entries in the background, whichever process holds them. A cache value is computed
 * under a lock. Deleting that lock tells the computation that its value is stale.
 *
 * <p><b>Requesting a deletion.</b> The Spring Boot starter calls {@code release(key, value)} with a special value that
 * means "any holder": {@code ExpectedLockDeletionMarker.ANY_OWNER}, recognized by {@code ==}. The starter uses an
 * ordinary {@code release} so that the request passes through any decorators of {@code ReactiveRedisLocks}.
 *
 * <p><b>Throttling.</b> The application can evict faster than Redis replies, and a flood of deletions would delay the
 * renewals of other locks. So only a few deletions are in flight to each server. The rest wait in a separate
 * <i>backlog</i> for each server, so a slow server does not hold up the others. Deletions do not count toward the
 * library's limit on unfinished calls. Closing the library waits for the deletions.
 *
 * <p><b>Order.</b> A deletion that waits in a backlog could later remove a newly acquired lock on the same key. So an
 * acquisition first sends any deletion that waits for its key, even if the maximum number of deletions is already in
 * flight. These extra deletions cannot flood Redis, because the number of acquisitions is limited too.
 *
 * <p><b>No retries.</b> Unlike an ordinary release, a deletion is never repeated, even after a failure or a failover. A
 * repeat could delete the next holder's lock.
 */
final class CacheEvictionLoadLockDeleter {

    private static final int MAX_IN_FLIGHT_PER_SERVER = 32;
    /**
     * The maximum number of lock keys that may wait to be deleted on one server. That many keys of ordinary length take
     * about 15 MB of heap.
     */
    private static final int MAX_WAITING_PER_SERVER = 50_000;
    /**
     * How long to wait for Redis to delete the lock of an evicted cache entry.
     *
     * <p>A process that is loading the entry holds this lock. If that process finds the lock deleted, it does not cache
     * its stale value. Even a late deletion is therefore useful while the load holds the lock, which by default is one
     * minute at most.
     */
    private static final Duration DELETION_TIMEOUT = Duration.ofMinutes(1);
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.ReactiveRedisLocks");

    private final LockStore store;
    private final OutageReporter outages;
    /** Notifies the local waiters that a key may have changed. Its argument is the key with its prefix. */
    private final Consumer<String> onKeyChanged;
    private final ShutdownPhaseTracker shutdown;
    /**
     * For each server, the lock keys that wait to be deleted there. A server has an entry only while a deletion is in
     * flight to it. This object's monitor guards the map and its values. The only access without the monitor is the
     * check whether the map is empty, which every acquisition makes.
     */
    private final Map<Object, ServerBacklog> backlogs = new ConcurrentHashMap<>();

    CacheEvictionLoadLockDeleter(LockStore store, OutageReporter outages, Consumer<String> onKeyChanged,
            ShutdownPhaseTracker shutdown) {
        this.store = store;
        this.outages = outages;
        this.onKeyChanged = onKeyChanged;
        this.shutdown = shutdown;
    }

    /**
     * Sends the deletion of a key before returning, or adds the key to its server's backlog if too many deletions are
     * in flight. Returns false if the backlog is full, in which case the deletion is skipped.
     */
    boolean trySubmitDeletion(LockKey key) {
        Object server = store.serverOf(key);
        synchronized (this) {
            ServerBacklog backlog = backlogs.computeIfAbsent(server, idle -> new ServerBacklog());
            if (backlog.inFlight == MAX_IN_FLIGHT_PER_SERVER) {
                return backlog.offer(key);
            }
            backlog.inFlight++;
        }
        ShutdownPhaseTracker.PendingOperation pending = shutdown.delayClose();
        emitBacklogKeysUntilEmpty(server).startWith(key).concatMap(this::deleteLock, 0)
                .doOnTerminate(pending::markDone)
                .subscribe();
        return true;
    }

    /**
     * If the deletion of this lock key is still waiting to be sent, sends it now. Otherwise a new acquisition of the
     * key could reach Redis first, and the deletion would remove the new lock.
     */
    void sendWaitingDeletion(LockKey key) {
        if (!backlogs.isEmpty() && removeWaiting(key)) {
            deleteLock(key).doOnTerminate(shutdown.delayClose()::markDone).subscribe();
        }
    }

    /**
     * Removes the key from the lists of keys whose deletion has not been sent yet, and returns whether it was in any.
     * Each server has its own list. All lists are searched, because the key may have moved to another server since it
     * was added.
     */
    private synchronized boolean removeWaiting(LockKey key) {
        boolean removed = false;
        for (ServerBacklog backlog : backlogs.values()) {
            removed |= backlog.waitingKeys.remove(key);
        }
        return removed;
    }

    private Flux<LockKey> emitBacklogKeysUntilEmpty(Object server) {
        return Flux.generate(keys -> {
            LockKey next = pollBacklogOrFreeSlot(server);
            if (next == null) {
                keys.complete();
            } else {
                keys.next(next);
            }
        });
    }

    /**
     * Removes and returns the next key that is waiting to be deleted on the server. Called when a deletion on that
     * server has ended, so that the next one can take its place. If no key is waiting, decrements the server's count of
     * running deletions and returns {@code null}.
     */
    private synchronized @Nullable LockKey pollBacklogOrFreeSlot(Object server) {
        ServerBacklog backlog = Objects.requireNonNull(backlogs.get(server), "in flight");
        LockKey next = backlog.poll();
        if (next == null && --backlog.inFlight == 0) {
            backlogs.remove(server);
        }
        return next;
    }

    /**
     * Deletes the key, and then wakes this process's calls that wait for it. They would not notice the deletion
     * otherwise, because Redis's client tracking does not report this process's own writes. They are woken even after a
     * failure, because the command may have run although no reply arrived.
     */
    private Mono<?> deleteLock(LockKey key) {
        return outages.recordOutcomeOf(OutageReporter.CallKind.RENEW_OR_RELEASE, key.name(),
                Mono.defer(() -> store.evict(key, DELETION_TIMEOUT)))
                .doOnTerminate(() -> onKeyChanged.accept(key.onTheWire()))
                .onErrorComplete();
    }

    /**
     * The keys that wait to be deleted on one server, and the number of deletions in flight there. A backlog exists
     * only while its server has a deletion in flight.
     */
    private static final class ServerBacklog {

        private final Set<LockKey> waitingKeys = new LinkedHashSet<>();
        private int inFlight;
        private boolean warned;

        boolean offer(LockKey key) {
            if (waitingKeys.size() < MAX_WAITING_PER_SERVER || waitingKeys.contains(key)) {
                waitingKeys.add(key);
                return true;
            }
            if (!warned) {
                warned = true;
                LOG.warn("Cache entries are evicted faster than Redis deletes their locks: {} deletions are waiting. "
                        + "Further ones are skipped until there is room, beginning with {}, so a load that is running "
                        + "on another instance may store an old value", MAX_WAITING_PER_SERVER,
                        WireText.shown(key.name()));
            }
            return false;
        }

        @Nullable LockKey poll() {
            Iterator<LockKey> keys = waitingKeys.iterator();
            if (!keys.hasNext()) {
                return null;
            }
            LockKey first = keys.next();
            keys.remove();
            return first;
        }
    }
}
