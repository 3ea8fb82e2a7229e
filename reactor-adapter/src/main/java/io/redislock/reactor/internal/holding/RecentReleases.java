package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The last releases that one server has confirmed, to be replayed on its successor. Replication is asynchronous, so a
 * promoted replica can have a lock and lack its release. The key would then be busy until it expires:
 * <pre>
 *   old primary   A acquires ---- A releases, B acquires ---- B releases ---- is left
 *   replica       A acquires -- promoted ------------------------------------ the replay finds A, and releases it
 * </pre>
 *
 * <p>A client cannot tell where replication ended, so the {@link Replay} needs every release of a key, not only the
 * last. Releases age only while the server answers, so that they outlast an outage. They are also kept after a replay,
 * which may have reached the old primary once more.
 */
final class RecentReleases {

    /** Sentinel demotes a replaced primary after about ten seconds, and a process may use it until then. */
    static final long WINDOW_NANOS = Duration.ofSeconds(15).toNanos();
    /** The most that a silence between two answers adds to the age of the releases. */
    private static final long SILENCE_NANOS = Duration.ofSeconds(1).toNanos();
    private static final int MOST_BYTES = 4 << 20;
    /** The objects of an entry, its key and its value, without the key's characters. */
    private static final int ENTRY_BYTES = 200;

    /** Has neither the options nor the context of the call, which could keep the application's objects alive. */
    static final class Entry {

        final LockKey key;
        final String value;
        /** From when the key may go. That is after the release if the key was left to expire. */
        final long freeNanos;
        /** When the key has expired even without the release. */
        final long expiredNanos;
        /** The list's position when this was added. Guarded by the list's monitor. */
        private long position;
        private volatile boolean forgotten;

        Entry(LockKey key, String value, long freeNanos, long expiredNanos) {
            this.key = key;
            this.value = value;
            this.freeNanos = freeNanos;
            this.expiredNanos = expiredNanos;
        }

        private void forget() {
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
    /** Built at the first {@link #forget}, so that only applications that reuse owner values pay for it. */
    private @Nullable Map<String, Entry> byValue;
    private @Nullable Replay replay;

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
        if (byValue != null) {
            index(entry, byValue);
        }
        while (bytes > MOST_BYTES || position - entries.getLast().position > WINDOW_NANOS) {
            Entry oldest = entries.removeLast();
            bytes -= oldest.bytes();
            if (byValue != null) {
                byValue.remove(oldest.value, oldest);
            }
        }
    }

    /** A lease can be released twice. The later entry then stands for both. */
    private static void index(Entry entry, Map<String, Entry> byValue) {
        Entry earlier = byValue.put(entry.value, entry);
        if (earlier != null) {
            earlier.forget();
        }
    }

    synchronized void forget(LockKey key, String value) {
        if (byValue == null) {
            Map<String, Entry> all = new HashMap<>();
            entries.descendingIterator().forEachRemaining(entry -> index(entry, all));
            byValue = all;
        }
        Entry released = byValue.get(value);
        if (released != null && released.key.equals(key)) {
            released.forget();
        }
        if (replay != null) { // it can have entries that this list has dropped since
            replay.dueFor(key).stream().filter(entry -> entry.value.equals(value)).forEach(Entry::forget);
        }
    }

    /** Whether nothing is left to replay, and the server has confirmed no release for a long time. */
    synchronized boolean isObsolete() {
        long now = clock.nanoTime();
        return now - lastAnswerNanos > WINDOW_NANOS && entries.stream().allMatch(entry -> entry.isObsolete(now))
                && (replay == null || replay.due().isEmpty());
    }

    /** Replays the releases of these keys. It takes over from an unfinished replay, so their loads never add up. */
    synchronized void replay(Predicate<String> keysOnTheWire, boolean fast, Replay.Target target) {
        Predicate<Entry> affected = entry -> keysOnTheWire.test(entry.key.onTheWire());
        if (entries.stream().noneMatch(affected)) {
            return;
        }
        Replay earlier = replay;
        List<Entry> due = entries.stream()
                .filter(affected.or(entry -> earlier != null && !earlier.dueFor(entry.key).isEmpty())).toList();
        if (!due.isEmpty()) { // slots can move between the two passes
            Replay next = new Replay(clock, target, due, fast || earlier != null && earlier.isFast());
            if (earlier != null) {
                carryOverDropped(earlier, next);
                earlier.stop();
            }
            replay = next;
            next.start();
        }
    }

    /**
     * An unfinished replay can have releases that this list has dropped since. They are bounded, or a connection that
     * keeps breaking would pile them up. A fast replay checks them within seconds, so it gets room of its own. A slow
     * one has most likely nothing to find, and can take minutes, so it gets only the room that the list leaves.
     */
    private void carryOverDropped(Replay earlier, Replay next) {
        Set<Entry> listed = new HashSet<>(entries);
        long now = clock.nanoTime();
        int room = next.isFast() ? MOST_BYTES : MOST_BYTES - bytes;
        for (Entry entry : earlier.due()) {
            if (!listed.contains(entry) && !entry.isObsolete(now) && entry.bytes() <= room) {
                room -= entry.bytes();
                next.append(entry);
            }
        }
    }

    synchronized void stopReplay() {
        if (replay != null) {
            replay.stop();
        }
    }
}
