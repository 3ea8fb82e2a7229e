package io.redislock.reactor.internal.releasing;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Deletes the locks of evicted cache entries in the background, whichever process holds them. The deletion tells a
 * running load that its value is stale, so that it does not cache the value. The starter requests it with an ordinary
 * {@code release} of {@code ExpectedLockDeletionMarker.ANY_OWNER}, which passes through any decorators.
 *
 * <p><b>Throttling.</b> The application can evict faster than Redis replies, and a flood of deletions would delay the
 * renewals of other locks. So only a few are in flight to each server. The rest wait in that server's <i>backlog</i>,
 * so that a slow server does not hold up the others. Deletions do not count as pending calls, but closing waits for
 * them.
 *
 * <p><b>Order.</b> A waiting deletion could later remove a newly acquired lock. So an attempt first sends any deletion
 * that waits for its key, even beyond the limit. That cannot flood Redis, because attempts are limited too. The
 * deletion can still hit a new load that runs in another process, or that begins just as the deletion is sent.
 *
 * <p><b>No retries.</b> A deletion is neither retried nor replayed, because a repeat could delete the next holder's
 * lock. Lettuce can still send it again after a reconnect, which may cost one extra load. A deletion ignores the
 * configured command timeout, and never waits for a replica.
 */
public final class CacheEvictionLoadLockDeleter {

    private static final int MAX_IN_FLIGHT_PER_SERVER = 32;
    /** This many keys of ordinary length take about 15 MB of heap. */
    private static final int MAX_WAITING_PER_SERVER = 50_000;
    /** A late deletion is useful as long as the load holds its lock, which by default is one minute at most. */
    private static final Duration DELETION_TIMEOUT = Duration.ofMinutes(1);

    private final LockStore store;
    private final OutageReporter outages;
    /** Takes the key on the wire. */
    private final Consumer<String> onKeyChanged;
    private final ShutdownPhaseTracker shutdown;
    /**
     * A server has an entry only while a deletion is in flight to it. This object's monitor guards the map and its
     * values, except for the check whether the map is empty, which every attempt makes.
     */
    private final Map<Object, ServerBacklog> backlogs = new ConcurrentHashMap<>();

    public CacheEvictionLoadLockDeleter(LockStore store, OutageReporter outages, Consumer<String> onKeyChanged,
            ShutdownPhaseTracker shutdown) {
        this.store = store;
        this.outages = outages;
        this.onKeyChanged = onKeyChanged;
        this.shutdown = shutdown;
    }

    /** Sends the deletion before returning, or adds it to the backlog. If that is full, skips it and returns false. */
    public boolean trySubmitDeletion(LockKey key) {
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

    public void sendWaitingDeletion(LockKey key) {
        if (!backlogs.isEmpty() && removeWaiting(key)) {
            deleteLock(key).doOnTerminate(shutdown.delayClose()::markDone).subscribe();
        }
    }

    /** Searches all backlogs, because the key may have moved to another server since it was added. */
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

    private synchronized @Nullable LockKey pollBacklogOrFreeSlot(Object server) {
        ServerBacklog backlog = Objects.requireNonNull(backlogs.get(server), "in flight");
        LockKey next = backlog.poll();
        if (next == null && --backlog.inFlight == 0) {
            backlogs.remove(server);
        }
        return next;
    }

    /**
     * Wakes the local waiters afterward, because tracking does not report this process's own writes. It does so even
     * after a failure, because the command may have run.
     */
    private Mono<?> deleteLock(LockKey key) {
        return outages.recordOutcomeOf(OutageReporter.CallKind.RENEW_OR_RELEASE, key.name(),
                Mono.defer(() -> store.evict(key, DELETION_TIMEOUT)))
                .doOnTerminate(() -> onKeyChanged.accept(key.onTheWire()))
                .onErrorComplete();
    }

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
            LockKey first = waitingKeys.stream().findFirst().orElse(null);
            waitingKeys.remove(first);
            return first;
        }
    }
}
