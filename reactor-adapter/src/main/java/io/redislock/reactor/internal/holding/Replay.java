package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.holding.RecentReleases.Entry;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * One pass over the keys of the {@link RecentReleases}. It reads each key once, and repeats a release only if the key
 * still has its value. The latest come first, because they are the likeliest to be lost. A free key does not end the
 * pass: its acquisition may have been lost together with its release.
 *
 * <p>Most reconnects lose nothing, but a failover behind one address looks the same. So the pace follows the evidence:
 * <ul>
 *   <li>After a reconnect, one key per round. That adds a tenth to the commands of the calls, or ten a second.
 *   <li>After a known failover, or once a lost release is found, sixteen keys per round, until an error reply.
 *   <li>Once the server has shown a rate limit, one key a second, which leaves the limit to the calls.
 * </ul>
 */
final class Replay {

    /** The server that has the keys now. */
    interface Target {

        /** Emits the owner values that the key has. Those of readers and permits only if {@code shared} is set. */
        Mono<Set<String>> owners(LockKey key, boolean shared);

        /** Sends the release once, and emits whether that has removed the lease. */
        Mono<Boolean> repeat(Entry release);

        boolean isRateLimited(LockKey key);
    }

    private static final int RELEASES_PER_ROUND = 5;
    private static final int KEYS_PER_FAST_ROUND = 16;
    private static final long LONGEST_ROUND_NANOS = Duration.ofMillis(100).toNanos();
    private static final long YIELDING_ROUND_NANOS = Duration.ofSeconds(1).toNanos();
    /** After this many, the failing keys go to the back, so that one that cannot be read holds up no others. */
    private static final int MOST_FAILED_ROUNDS = 2;

    private final Time clock;
    private final Target target;
    private final long roundNanos;
    private final Disposable.Swap timer = Disposables.swap();
    /** This field and the following ones are guarded by this object's monitor. */
    private final Map<LockKey, List<Entry>> due = new LinkedHashMap<>();
    private boolean fast;
    private boolean limited;
    private int failedRounds;

    /** @param releases at least one, the latest first */
    Replay(Time clock, Target target, List<Entry> releases, boolean fast) {
        this.clock = clock;
        this.target = target;
        this.fast = fast;
        this.roundNanos =
                Math.min(LONGEST_ROUND_NANOS, RELEASES_PER_ROUND * RecentReleases.WINDOW_NANOS / releases.size());
        releases.forEach(this::append);
    }

    /** Adds an older release before the start. The pace stays that of the recent ones. */
    synchronized void append(Entry release) {
        due.computeIfAbsent(release.key, first -> new ArrayList<>(1)).add(release);
    }

    void start() {
        scheduleRound(0);
    }

    synchronized void stop() {
        timer.dispose();
        due.clear();
    }

    synchronized boolean isFast() {
        return fast && !due.isEmpty();
    }

    /** All releases that have yet to be checked. */
    synchronized List<Entry> due() {
        return due.values().stream().flatMap(List::stream).toList();
    }

    /** The releases of this key that have yet to be checked. */
    synchronized List<Entry> dueFor(LockKey key) {
        return due.getOrDefault(key, List.of());
    }

    private void scheduleRound(long inNanos) {
        timer.replace(clock.schedule(this::round, Duration.ofNanos(Math.max(0, inNanos))));
    }

    private void round() {
        long startNanos = clock.nanoTime();
        List<LockKey> keys = nextKeys(startNanos);
        if (!keys.isEmpty()) {
            Flux.fromIterable(keys).flatMap(this::check).subscribe(null, null, () -> {
                long length = endRound(keys, target.isRateLimited(keys.get(0)));
                scheduleRound(startNanos + length - clock.nanoTime());
            });
        }
    }

    private synchronized List<LockKey> nextKeys(long now) {
        int wanted = fast && !limited ? KEYS_PER_FAST_ROUND : 1;
        List<LockKey> keys = new ArrayList<>();
        for (var remaining = due.values().iterator(); remaining.hasNext() && keys.size() < wanted;) {
            List<Entry> ofKey = remaining.next();
            if (ofKey.stream().allMatch(release -> release.isObsolete(now))) {
                remaining.remove();
            } else {
                keys.add(ofKey.get(0).key);
            }
        }
        return keys;
    }

    /** After a failure, the key stays due. */
    private Mono<Void> check(LockKey key) {
        List<Entry> releases = dueFor(key);
        return target.owners(key, releases.stream().anyMatch(release -> release.key.sharing().isShared()))
                .flatMapMany(owners -> Flux.fromIterable(releases).filter(release -> owners.contains(release.value)))
                .filter(release -> !timer.isDisposed() && !release.isObsolete(clock.nanoTime()))
                .flatMap(target::repeat, KEYS_PER_FAST_ROUND)
                .reduce(false, Boolean::logicalOr)
                .doOnNext(wasLost -> checked(key, wasLost))
                .doOnError(StoreFailure.class, this::failed)
                .onErrorComplete()
                .then();
    }

    private synchronized void checked(LockKey key, boolean releaseWasLost) {
        due.remove(key);
        fast |= releaseWasLost;
    }

    private synchronized void failed(StoreFailure failure) {
        if (!failure.isTimeout() && failure.getCause() != null) {
            fast = false;
        }
    }

    /** Returns the nanoseconds from the start of this round to the next. */
    private synchronized long endRound(List<LockKey> keys, boolean rateLimited) {
        limited |= rateLimited;
        failedRounds = keys.stream().anyMatch(due::containsKey) ? failedRounds + 1 : 0;
        if (failedRounds >= MOST_FAILED_ROUNDS) {
            keys.forEach(this::moveToBack);
        }
        return limited || failedRounds > 0 ? YIELDING_ROUND_NANOS : roundNanos;
    }

    private void moveToBack(LockKey key) {
        List<Entry> releases = due.remove(key);
        if (releases != null) {
            due.put(key, releases);
        }
    }
}
