package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * The last releases that one server has confirmed, to be replayed on its successor. Replication is asynchronous, so a
 * promoted replica can have a lock and lack its release. The key would then be busy until it expires:
 * <pre>
 *   old primary   A acquires ---- A releases, B acquires ---- B releases ---- is left
 *   replica       A acquires -- promoted ------------------------------------ replay: B (no effect), A (deletes)
 * </pre>
 *
 * <p>Nobody knows where replication ended, so every release counts, and not only the last of each key. The replay goes
 * backwards, because the latest are the likeliest to be lost. It keeps their rhythm at a multiple of their speed, so
 * that its load is in proportion to what the server is used to.
 *
 * <p>Releases age by the server's answers, so they outlast the time in which there is no primary. They also outlast a
 * replay, which may have reached the old primary once more.
 */
final class RecentReleases {

    /** Sentinel demotes a replaced primary after about ten seconds, and a process may use it until then. */
    private static final long WINDOW_NANOS = Duration.ofSeconds(15).toNanos();
    /** The most that a silence between two answers adds to the age of the releases. */
    private static final long SILENCE_NANOS = Duration.ofSeconds(1).toNanos();
    private static final int MOST_BYTES = 4 << 20;
    /** The objects of an entry, its key and its value, without the key's characters. */
    private static final int ENTRY_BYTES = 200;
    private static final int REPLAY_SPEED = 3;
    private static final int REPLAYED_AT_ONCE = 32;

    /** Has neither the options nor the context of the call, which could keep the application's objects alive. */
    static final class Entry {

        final LockKey key;
        final String value;
        /** From when the key may go. That is after the release if the key was left to expire. */
        final long freeNanos;
        /** When the key has expired even without the release. */
        final long expiredNanos;
        /** This field and the next are written under the monitor of the list. */
        private long position;
        private boolean replaying;
        private volatile boolean forgotten;

        Entry(LockKey key, String value, long freeNanos, long expiredNanos) {
            this.key = key;
            this.value = value;
            this.freeNanos = freeNanos;
            this.expiredNanos = expiredNanos;
        }

        void forget() {
            forgotten = true;
        }

        boolean isObsolete(long now) {
            return forgotten || now - expiredNanos >= 0;
        }

        private int bytes() {
            return ENTRY_BYTES + key.name().length() + key.onTheWire().length();
        }
    }

    private final Time clock;
    /** The latest comes first. This field and the following ones are guarded by this object's monitor. */
    private final Deque<Entry> entries = new ArrayDeque<>();
    private int bytes;
    /** For how many nanoseconds the server has been answering. */
    private long position;
    private long lastAnswerNanos;

    RecentReleases(Time clock) {
        this.clock = clock;
        this.lastAnswerNanos = clock.nanoTime();
    }

    /** The server has just confirmed this release. */
    synchronized void add(Entry entry) {
        long now = clock.nanoTime();
        position += Math.min(now - lastAnswerNanos, SILENCE_NANOS);
        lastAnswerNanos = now;
        entry.position = position;
        entries.addFirst(entry);
        bytes += entry.bytes();
        while (bytes > MOST_BYTES || position - entries.getLast().position > WINDOW_NANOS) {
            bytes -= entries.removeLast().bytes();
        }
    }

    synchronized void forget(LockKey key, String value) {
        entries.stream().filter(entry -> entry.value.equals(value) && entry.key.equals(key)).forEach(Entry::forget);
    }

    /** Whether nothing is left to replay, and the server has confirmed no release for a long time. */
    synchronized boolean isObsolete() {
        long now = clock.nanoTime();
        return now - lastAnswerNanos > WINDOW_NANOS && entries.stream().allMatch(entry -> entry.isObsolete(now));
    }

    /**
     * Replays the releases of these keys, except those that an earlier replay has yet to finish. To be subscribed to at
     * once.
     *
     * @param release sends one when it is subscribed to, and completes when that is answered or given up
     */
    Mono<Void> replay(Predicate<String> keysOnTheWire, Function<Entry, Mono<Void>> release) {
        long startNanos = clock.nanoTime();
        List<Entry> due = beginReplay(keysOnTheWire, startNanos);
        return Flux.fromIterable(due).flatMap(entry -> {
            long dueNanos = startNanos + (due.get(0).position - entry.position) / REPLAY_SPEED;
            return clock.delay(Duration.ofNanos(Math.max(0, dueNanos - clock.nanoTime())))
                    .filter(tick -> !entry.isObsolete(clock.nanoTime()))
                    .flatMap(tick -> release.apply(entry))
                    .doOnTerminate(() -> replayed(entry));
        }, REPLAYED_AT_ONCE).then();
    }

    private synchronized List<Entry> beginReplay(Predicate<String> keysOnTheWire, long now) {
        List<Entry> due = new ArrayList<>();
        for (Entry entry : entries) {
            if (!entry.replaying && !entry.isObsolete(now) && keysOnTheWire.test(entry.key.onTheWire())) {
                entry.replaying = true;
                due.add(entry);
            }
        }
        return due;
    }

    private synchronized void replayed(Entry entry) {
        entry.replaying = false;
    }
}
