package io.redislock.reactor.internal.releasing;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.releasing.RecentReleasesForReplay.KeyBatchToCheck;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.SharedKeyCommandBatcher;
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
import reactor.core.publisher.Signal;

/**
 * Replays the releases that a failover may have undone. A replica may be promoted after it has received a lock, but
 * before it has received the release. The key would then stay busy until it expires.
 *
 * <p>Whenever writes may have been lost, such as after a reconnect, this class makes a <i>pass</i> over a server's
 * {@link RecentReleasesForReplay}: it reads each key, and repeats the release if the old holder is still there. A pass
 * consists of <i>rounds</i> of a few keys, at the pace that the {@link ReleaseReplayPacer} allows. Closing does not
 * wait for a pass, and failures are not reported.
 *
 * <p>A pass begins with the latest releases, which are the likeliest to be lost. It must not stop at the first free
 * key: the replica may never have received that lock, and may still have older ones.
 *
 * <p>A release is never repeated if the application knows its owner value ({@link OwnedKey#valueKnown}). The
 * application may reuse that value for a new lock, which the repeat would delete. Single-flight caches do not read
 * the value, so their releases are replayed.
 *
 * <p>A replay never reports a lock as lost. If a release has left its key to expire, as for {@code holdAtLeast},
 * {@code holdAfter} or a revocation, the repeat restores that expiry time.
 *
 * <p>A key also stays busy until it expires in these cases:
 * <ul>
 *   <li>{@link RecentReleasesForReplay} has dropped the release because of its age or for lack of room.
 *   <li>The holder has shut down, or runs an older version of this library.
 *   <li>The holder has not noticed the failover. Without Sentinel, an idle process whose connection stays open may
 *       notice only at its next command to that server.
 *   <li>The server's rate limit leaves no room for the pass.
 *   <li>The old primary was demoted by hand and cannot reach the new one. Its clients can then still see the lock.
 * </ul>
 */
public final class FailoverReleaseReplay {

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(2);
    /** A sweep removes the obsolete releases. That only frees memory, because a pass skips them anyway. */
    private static final Duration SWEEP_INTERVAL = Duration.ofSeconds(5);

    private final LockStore store;
    private final SharedKeyCommandBatcher batcher;
    private final TimeSource clock;
    private final ShutdownPhaseTracker shutdown;
    /** Takes the key on the wire. */
    private final Consumer<String> onKeyChanged;
    private final ReleaseRetryThrottle throttle;
    /** Each server has its own list, so that busy Cluster masters do not displace the releases of a failed one. */
    private final Map<Object, ServerReplay> servers = new ConcurrentHashMap<>();

    public FailoverReleaseReplay(LockStore store, SharedKeyCommandBatcher batcher, TimeSource clock,
            ShutdownPhaseTracker shutdown, Consumer<String> onKeyChanged, ReleaseRetryThrottle throttle) {
        this.store = store;
        this.batcher = batcher;
        this.clock = clock;
        this.shutdown = shutdown;
        this.onKeyChanged = onKeyChanged;
        this.throttle = throttle;
    }

    /**
     * Records a release to which the server has just replied.
     *
     * @param freeNanos the time from which the key should be free
     * @param expiredNanos the time by which the key will have expired even on a server that has missed the release
     */
    void recordRelease(OwnedKey owned, long freeNanos, long expiredNanos) {
        if (store.hasFailovers() && !owned.valueKnown().get()) {
            SentRelease release =
                    new SentRelease(owned.key(), owned.value(), owned.valueKnown(), freeNanos, expiredNanos);
            while (!shutdown.isTerminated() && !getOrCreateServerReplay(owned.key()).releases.tryAdd(release)) {
                // A sweep has closed this server's empty list, and is about to remove it. Retry with a new list.
            }
        }
    }

    /** A new pass replaces the server's running one, so that repeated reconnects do not multiply the load. */
    public void startReplay(Predicate<String> keysOnTheWire) {
        servers.values().stream().filter(server -> server.releases.tryMarkDue(keysOnTheWire))
                .forEach(ServerReplay::startPass);
    }

    public void excludeFromReplay(LockKey key, String value) {
        servers.values().forEach(server -> server.releases.excludeFromReplay(key, value));
    }

    public void close() {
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
        added.scheduleSweep();
        return added;
    }

    /**
     * Emits whether the check was conclusive. It is not if a read-only replica answered and listed none of the released
     * owner values, because the primary might still have one.
     */
    private Mono<Boolean> repeatUndoneReleases(LockKey key, List<SentRelease> releases) {
        return readCurrentOwners(key, releases)
                .flatMap(owners -> Flux.fromIterable(releases)
                        .filter(release -> owners.contains(release.value))
                        // flatMap would log a second error as dropped.
                        .flatMap(release -> repeatRelease(release).materialize(), ReleaseReplayPacer.KEYS_PER_ROUND)
                        .filter(Signal::isOnError).dematerialize()
                        .then(Mono.just(true)))
                .defaultIfEmpty(false);
    }

    private Mono<Set<String>> readCurrentOwners(LockKey key, List<SentRelease> releases) {
        StoreFailure unreachable = store.unreachable(key, COMMAND_TIMEOUT);
        if (unreachable != null) {
            return Mono.error(unreachable);
        }
        boolean shared = releases.stream().anyMatch(release -> release.key.sharing().isShared());
        Set<String> released = releases.stream().map(release -> release.value).collect(Collectors.toSet());
        return store.owners(key, shared, released, COMMAND_TIMEOUT);
    }

    /** Wakes the local waiters even if no reply arrives, because the release may have run. */
    private Mono<?> repeatRelease(SentRelease release) {
        if (release.valueKnown.get()) {
            return Mono.empty();
        }
        Duration leaveFor = Duration.ofNanos(release.keyFreeAtNanos - clock.nanoTime());
        return batcher.releaseOrExpireAfter(release.key, release.value, leaveFor, COMMAND_TIMEOUT)
                .doFinally(end -> onKeyChanged.accept(release.key.onTheWire()));
    }

    /**
     * The replay of the releases that were sent to one server. Its commands go to whichever server has the key by then.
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
            pacer.onPassStarted();
            runningPass.update(clock.delay(Duration.ZERO)
                    .expand(tick -> replayNextRound().flatMap(clock::delay))
                    .subscribe());
        }

        /** Emits the delay before the next round, or completes empty if no key was left to read. */
        private Mono<Duration> replayNextRound() {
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

        void scheduleSweep() {
            sweepTimer.replace(clock.schedule(() -> {
                if (shutdown.isTerminated() || releases.sweepAndCloseIfEmpty()) {
                    dispose();
                } else {
                    scheduleSweep();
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
