package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.holding.RecentReleasesForReplay.Entry;
import io.redislock.reactor.internal.holding.RecentReleasesForReplay.KeyBatchToCheck;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Repeats the releases that a failover may have undone. A replica may be promoted after it has received a lock, but
 * before it has received the release. The key would then stay busy until it expires.
 *
 * <p>Each server has a list of {@link RecentReleasesForReplay}. Whenever writes may have been lost, such as after a
 * reconnect, this class makes a <i>pass</i> over the list: it reads each key, and repeats the release if the key still
 * belongs to the old holder. The {@link ReleaseReplayPacer} limits the rate. Closing does not wait for a pass, and
 * failures are not reported.
 *
 * <p>A pass begins with the latest releases, which are the likeliest to be lost. It must not stop at the first free
 * key: the replica may never have received that lock, and may still have older ones.
 *
 * <p>A release is never repeated if the application knows the value that marks the key's holder
 * ({@link OwnedKey#valueKnown}). The application may reuse that value for a new lock, which the repeat would delete.
 */
final class FailoverReleaseReplay {

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(2);
    /**
     * How often obsolete entries, such as those of expired keys, are removed from the lists of recent releases. This
     * only frees memory: when releases are sent again after a failover, obsolete ones are skipped anyway.
     */
    private static final Duration SWEEP_INTERVAL = Duration.ofSeconds(5);

    private final LockStore store;
    private final SharedKeyCommandBatcher batcher;
    private final TimeSource clock;
    private final ShutdownPhaseTracker shutdown;
    /** Notifies the local waiters that a key may have changed. Its argument is the key with its prefix. */
    private final Consumer<String> onKeyChanged;
    private final ReleaseRetryThrottle throttle;
    /**
     * The recent releases of each server. Each server has its own list, so that the releases of busy Cluster masters do
     * not displace the releases of a master that has failed.
     */
    private final Map<Object, ServerReplay> servers = new ConcurrentHashMap<>();

    FailoverReleaseReplay(LockStore store, SharedKeyCommandBatcher batcher, TimeSource clock,
            ShutdownPhaseTracker shutdown, Consumer<String> onKeyChanged, ReleaseRetryThrottle throttle) {
        this.store = store;
        this.batcher = batcher;
        this.clock = clock;
        this.shutdown = shutdown;
        this.onKeyChanged = onKeyChanged;
        this.throttle = throttle;
    }

    /**
     * Records a release to which the key's server has just replied. A failover may promote a replica that has missed
     * the release, and the recorded release is then sent again.
     *
     * @param freeNanos the time from which the key should be free
     * @param expiredNanos the time by which the key will have expired even on a server that has missed the release
     */
    void recordRelease(OwnedKey owned, long freeNanos, long expiredNanos) {
        if (store.hasFailovers() && !owned.valueKnown().get()) {
            Entry release = new Entry(owned, freeNanos, expiredNanos);
            while (!shutdown.isTerminated() && !getOrCreateServerReplay(owned.key()).releases.tryAdd(release)) {
                // The periodic cleanup found this server's list of releases empty, closed it, and is about to remove
                // it. Retry with a new list.
            }
        }
    }

    /**
     * Starts checking whether a failover has undone recent releases, and sends those releases again. A release is
     * undone if the new primary received the lock but not its release. Only the keys that match the predicate are
     * checked.
     *
     * <p>If a check for the same server is still running, the new check replaces it, so that repeated reconnects do not
     * multiply the load.
     */
    void startReplay(Predicate<String> keysOnTheWire) {
        servers.values().stream().filter(server -> server.releases.tryMarkReleasesDueForCheck(keysOnTheWire))
                .forEach(ServerReplay::startPass);
    }

    /**
     * Prevents an earlier release with this key and owner value from being repeated. The application is using the value
     * again, so a repeat could delete its new lock.
     */
    void excludeFromReplay(LockKey key, String value) {
        servers.values().forEach(server -> server.releases.excludeFromReplay(key, value));
    }

    void close() {
        servers.values().forEach(ServerReplay::dispose);
    }

    private ServerReplay getOrCreateServerReplay(LockKey key) {
        Object identity = store.serverOf(key);
        ServerReplay existing = servers.get(identity);
        if (existing != null) {
            return existing;
        }
        ServerReplay added = new ServerReplay(identity);
        existing = servers.putIfAbsent(identity, added);
        if (existing != null) {
            return existing;
        }
        added.scheduleCleanupOfOldReleases();
        return added;
    }

    /**
     * Repeats those of the given lock releases that a failover has undone. This method reads the key's current holders
     * from Redis, and resends the release of any former holder that is still listed.
     *
     * @return a {@code Mono} that emits whether the check was conclusive. It emits false if a read-only replica
     *     answered and listed no former holder, because the primary might still list one.
     */
    private Mono<Boolean> repeatUndoneReleases(LockKey key, List<Entry> releases) {
        return readCurrentOwners(key, releases)
                .flatMap(owners -> Flux.fromIterable(releases)
                        .filter(release -> owners.contains(release.value))
                        .flatMap(this::repeatRelease, ReleaseReplayPacer.KEYS_PER_ROUND)
                        .then(Mono.just(true)))
                .defaultIfEmpty(false);
    }

    private Mono<Set<String>> readCurrentOwners(LockKey key, List<Entry> releases) {
        StoreFailure unreachable = store.unreachable(key, COMMAND_TIMEOUT);
        if (unreachable != null) {
            return Mono.error(unreachable);
        }
        boolean shared = releases.stream().anyMatch(release -> release.key.sharing().isShared());
        Set<String> released = releases.stream().map(release -> release.value).collect(Collectors.toSet());
        return store.owners(key, shared, released, COMMAND_TIMEOUT);
    }

    /**
     * Repeats a release that a failover has undone. Then notifies this process's waiters for the key, even if no reply
     * arrives, because the release may have run.
     *
     * <p>Does nothing if the application may have acquired the key again with the same owner value, because the release
     * would delete that new lock.
     */
    private Mono<?> repeatRelease(Entry release) {
        if (release.isOwnerValueExposed()) {
            return Mono.empty();
        }
        Duration leaveFor = Duration.ofNanos(release.keyFreeAtNanos - clock.nanoTime());
        return batcher.releaseOrExpireAfter(release.key, release.value, leaveFor, COMMAND_TIMEOUT)
                .doFinally(end -> onKeyChanged.accept(release.key.onTheWire()));
    }

    /**
     * Remembers the lock releases that were recently sent to one server, and sends a release again if a failover has
     * undone it. The repeat runs in the background, and goes to whichever server has the key by then. This object is
     * discarded once it remembers no releases.
     */
    private final class ServerReplay {

        private final Object identity;
        private final ReleaseReplayPacer pacer = new ReleaseReplayPacer(clock, throttle);
        private final RecentReleasesForReplay releases = new RecentReleasesForReplay(clock,
                pacer::isServerRateLimitConfirmed);
        private final Disposable.Swap runningPass = Disposables.swap();
        private final Disposable.Swap sweepTimer = Disposables.swap();

        ServerReplay(Object identity) {
            this.identity = identity;
        }

        void startPass() {
            pacer.forgetEarlierSuccessfulReads();
            runningPass.update(clock.delay(Duration.ZERO)
                    .expand(tick -> replayNextKeysAndEmitDelay().flatMap(clock::delay))
                    .subscribe());
        }

        /**
         * Reads the next few recently released keys, and repeats any release that a failover has undone. Emits how long
         * to wait before reading more keys, or completes empty if none was left to read.
         */
        private Mono<Duration> replayNextKeysAndEmitDelay() {
            KeyBatchToCheck round = releases.nextKeysToCheck(pacer.beginRoundAndGetKeyLimit());
            if (round.releasesByKey().isEmpty()) {
                return Mono.empty();
            }
            return Flux.fromIterable(round.releasesByKey().entrySet())
                    .flatMap(due -> repeatUndoneReleases(due.getKey(), due.getValue())
                            .doOnNext(onPrimary -> {
                                releases.onReleasesChecked(round, due.getValue(), onPrimary);
                                pacer.recordSuccessfulKeyCheck();
                            })
                            .doOnError(pacer::recordFailedKeyRead)
                            .onErrorComplete())
                    .then(Mono.fromSupplier(pacer::endRoundAndGetDelay));
        }

        void scheduleCleanupOfOldReleases() {
            sweepTimer.replace(clock.schedule(() -> {
                if (shutdown.isTerminated() || releases.sweepAndCloseIfEmpty()) {
                    dispose();
                } else {
                    scheduleCleanupOfOldReleases();
                }
            }, SWEEP_INTERVAL));
        }

        void dispose() {
            servers.remove(identity, this);
            runningPass.dispose();
            sweepTimer.dispose();
        }
    }
}
