package io.redislock.reactor.internal.releasing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The releases that were recently sent to one server, for {@link FailoverReleaseReplay}. The promoted replica may be
 * behind by any number of writes, and so may still have any earlier holder of a key. The list therefore keeps every
 * release of a key, even one that found the key absent.
 *
 * <p>A pass marks releases as <i>due</i> until they have been checked. Failed checks are normally retried last, so that
 * an unreadable key holds up no other key.
 *
 * <p>The list is limited by size and by age, and also drops a release once its key would have expired anyway. Age is
 * measured on an artificial clock, the <i>position</i>, which each recorded release advances by the time since the
 * previous one, but by one second at most. A failover is one long pause, so on a real clock the list would forget the
 * releases just when they are needed.
 *
 * <p>Once a pass has checked a release, the release is kept for at most 15 more seconds of real time, so a second
 * failover after that does not replay it. A check does not start that time if the server rejects writes, because it has
 * been demoted or has fewer replicas than {@code min-replicas-to-write}.
 *
 * <p>New releases stay {@linkplain PackedReleases packed} until one of them has to be looked at.
 */
final class RecentReleasesForReplay {

    /**
     * Sentinel demotes a replaced primary only after about ten seconds. Until then, a process may send it releases that
     * the new primary never sees.
     */
    private static final long RETENTION_NANOS = Duration.ofSeconds(15).toNanos();
    private static final long MAX_COUNTED_SILENCE_NANOS = Duration.ofSeconds(1).toNanos();
    /** This holds about 16,000 releases with keys of 30 characters. */
    private static final int MAX_BYTES = 4 << 20;
    /** This limit is higher so that new releases do not push out the due ones. */
    private static final int MAX_BYTES_WHILE_DUE = 8 << 20;
    private static final long CURSOR_START = Long.MAX_VALUE;

    /** The keys of one round, each with its due releases. The next round starts below {@code nextCursor}. */
    record KeyBatchToCheck(long passNumber, Map<LockKey, List<SentRelease>> releasesByKey, long nextCursor) {
    }

    private final TimeSource clock;
    private final BooleanSupplier rateLimited;
    /** The latest release comes first. */
    @GuardedBy("this")
    private final Deque<SentRelease> entries = new ArrayDeque<>();
    /** These are later than all the entries, and none of them is due. */
    @GuardedBy("this")
    private final PackedReleases packed = new PackedReleases();
    @GuardedBy("this")
    private int bytes;
    /** The artificial clock, in nanoseconds. */
    @GuardedBy("this")
    private long position;
    @GuardedBy("this")
    private long lastReplyNanos;
    /** Built on first use to save memory, because only {@link #excludeFromReplay} needs it. */
    @GuardedBy("this")
    private @Nullable Map<String, SentRelease> entriesByOwnerValue;
    /** A late reply from an earlier pass leaves a release due, because it may have come from the old primary. */
    @GuardedBy("this")
    private long passNumber;
    /** The pass continues with the entries whose position is below this value. */
    @GuardedBy("this")
    private long cursor = CURSOR_START;
    @GuardedBy("this")
    private boolean closed;

    RecentReleasesForReplay(TimeSource clock, BooleanSupplier rateLimited) {
        this.clock = clock;
        this.rateLimited = rateLimited;
        this.lastReplyNanos = clock.nanoTime();
    }

    /** Returns false, and adds nothing, if a sweep has closed the list. */
    synchronized boolean tryAdd(SentRelease entry) {
        if (closed) {
            return false;
        }
        long now = clock.nanoTime();
        // Advance by at least one nanosecond, so that no two releases have the same position.
        position += Math.max(1, Math.min(now - lastReplyNanos, MAX_COUNTED_SILENCE_NANOS));
        lastReplyNanos = now;
        entry.position = position;
        packed.add(entry);
        bytes += entry.estimatedBytes();
        while (!entries.isEmpty() && mustDrop(entries.getLast(), now)) {
            removeFromSizeAndIndex(entries.removeLast());
        }
        while (entries.isEmpty() && isOverLimit(packed.oldestPosition())) {
            bytes -= packed.dropOldest();
        }
        return true;
    }

    @GuardedBy("this")
    private void unpack() {
        Deque<SentRelease> all = entries;
        Map<String, SentRelease> index = entriesByOwnerValue;
        packed.unpack(entry -> {
            all.addFirst(entry);
            if (index != null) {
                index.put(entry.value, entry);
            }
        });
    }

    @GuardedBy("this")
    private boolean mustDrop(SentRelease oldest, long now) {
        // A due release may outstay the usual limits, except on a rate-limited server. Checks are slow there, so due
        // releases would pile up, and use up the server's quota once the checks returned to full speed.
        if (oldest.dueForCheck && !oldest.isObsolete(now) && !rateLimited.getAsBoolean()) {
            // Make room for newer releases, which the next failover could undo. If the dropped release was undone, its
            // key stays locked until it expires.
            return bytes > MAX_BYTES_WHILE_DUE;
        }
        return isOverLimit(oldest.position);
    }

    @GuardedBy("this")
    private boolean isOverLimit(long oldestPosition) {
        return bytes > MAX_BYTES || position - oldestPosition > RETENTION_NANOS;
    }

    @GuardedBy("this")
    private void removeFromSizeAndIndex(SentRelease entry) {
        bytes -= entry.estimatedBytes();
        if (entriesByOwnerValue != null) {
            entriesByOwnerValue.remove(entry.value, entry);
        }
    }

    synchronized void excludeFromReplay(LockKey key, String value) {
        unpack();
        if (entriesByOwnerValue == null) {
            Map<String, SentRelease> all = new HashMap<>();
            entries.forEach(entry -> all.putIfAbsent(entry.value, entry));
            entriesByOwnerValue = all;
        }
        SentRelease released = entriesByOwnerValue.get(value);
        if (released != null && released.key.equals(key)) {
            // Removing the entry would not do: a pass may already have it, and reads this flag just before sending.
            released.valueKnown.set(true);
        }
    }

    synchronized boolean sweepAndCloseIfEmpty() {
        long now = clock.nanoTime();
        if (packed.hasObsolete(now)) {
            unpack();
        }
        for (int remaining = entries.size(); remaining > 0; remaining--) {
            SentRelease oldest = entries.removeLast();
            if (oldest.isObsolete(now)) {
                removeFromSizeAndIndex(oldest);
            } else {
                // The loop rotates the whole deque once, so the kept entries end up in their original order.
                entries.addFirst(oldest);
            }
        }
        closed = entries.isEmpty() && packed.isEmpty();
        return closed;
    }

    /** Begins a new pass. Returns false, and changes nothing, if no release matches. */
    synchronized boolean tryMarkDue(Predicate<String> keysOnTheWire) {
        unpack();
        List<SentRelease> affected =
                entries.stream().filter(entry -> keysOnTheWire.test(entry.key.onTheWire())).toList();
        if (affected.isEmpty()) {
            return false;
        }
        affected.forEach(entry -> entry.dueForCheck = true);
        passNumber++;
        // The new pass also covers the releases that an earlier pass has left due.
        cursor = CURSOR_START;
        return true;
    }

    /**
     * Starts again at the latest release after the oldest, to retry the failed checks. The result is empty when no
     * release is left to check.
     */
    synchronized KeyBatchToCheck nextKeysToCheck(int maxKeys) {
        KeyBatchToCheck next = dueKeysBefore(cursor, maxKeys);
        return next.releasesByKey.isEmpty() ? dueKeysBefore(CURSOR_START, maxKeys) : next;
    }

    @GuardedBy("this")
    private KeyBatchToCheck dueKeysBefore(long start, int maxKeys) {
        long now = clock.nanoTime();
        Map<LockKey, List<SentRelease>> keys = new LinkedHashMap<>();
        long end = start;
        for (SentRelease entry : entries) {
            if (entry.dueForCheck && entry.position < start && !entry.isObsolete(now)) {
                List<SentRelease> keyReleases = keys.get(entry.key);
                if (keyReleases != null) {
                    keyReleases.add(entry);
                } else if (keys.size() < maxKeys) {
                    keys.put(entry.key, new ArrayList<>(List.of(entry)));
                    end = entry.position;
                }
            }
        }
        return new KeyBatchToCheck(passNumber, keys, end);
    }

    /**
     * Called only after the read of one key and any repeats of its releases have succeeded.
     *
     * @param onPrimary whether the check was conclusive, which a read-only replica's answer may not be
     */
    synchronized void onReleasesChecked(KeyBatchToCheck round, List<SentRelease> releases, boolean onPrimary) {
        long endOfWindow = clock.nanoTime() + RETENTION_NANOS;
        for (SentRelease release : releases) {
            // The primary no longer has the lock, so the release need not be kept until the key's expiry. But a
            // failover may be about to replace that primary, so keep it a while for the next pass. Only ever shorten
            // that time, or frequent reconnects would repeat the check forever.
            if (onPrimary && endOfWindow - release.obsoleteAtNanos < 0) {
                release.obsoleteAtNanos = endOfWindow;
            }
        }
        if (round.passNumber == passNumber) {
            releases.forEach(release -> release.dueForCheck = false);
            // If every read of a round fails, the cursor stays, and the same keys are read again.
            cursor = round.nextCursor;
        }
    }
}
