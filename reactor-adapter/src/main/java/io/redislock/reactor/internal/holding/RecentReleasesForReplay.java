package io.redislock.reactor.internal.holding;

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
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A list of the locks that this process has recently released on one server. A failover can undo a release, because the
 * promoted replica may not have received it. So after a reconnect, {@link FailoverReleaseReplay} reads each listed key,
 * and repeats the release if the old holder is still there.
 *
 * <p>A reconnect marks releases as <i>due</i>, which means waiting for that check. Due releases are checked in batches,
 * newest first. Failed checks are normally retried last, so that an unreadable key holds up no other key.
 *
 * <p>The replica may be behind by any number of writes, and so may still have any earlier holder of a key. The list
 * therefore keeps every release of a key, even one that found the key absent.
 *
 * <p>The list normally keeps releases for 15 seconds and uses at most 4 MB. Due releases may stay longer and use up to
 * 8 MB. A release is also dropped once its key would have expired anyway.
 */
final class RecentReleasesForReplay {

    /**
     * How long a release is remembered, so that it can be sent again if a failover undoes it. Sentinel demotes a
     * replaced primary only after about ten seconds, and until then a process may send it releases that the new primary
     * never sees.
     */
    private static final long RETENTION_NANOS = Duration.ofSeconds(15).toNanos();
    /**
     * Limits how much older the remembered lock releases can get during a Redis outage.
     *
     * <p>This class remembers releases for 15 seconds, to resend any that a failover undoes. It measures that time by
     * adding up the pauses between successful releases, and counts each pause only up to this limit. A failover is one
     * long pause. Without the limit, the class would forget the releases just when it needs to resend them.
     */
    private static final long MAX_COUNTED_SILENCE_NANOS = Duration.ofSeconds(1).toNanos();
    private static final int MAX_BYTES = 4 << 20;
    /**
     * The memory limit for the list of recent releases while they are being checked, in case a failover has undone
     * them. It is twice the normal limit, so that new releases do not push out the unchecked ones.
     */
    private static final int MAX_BYTES_WHILE_DUE = 8 << 20;
    /** The estimated heap size of an entry with its key and owner value, not counting the key's characters. */
    private static final int ENTRY_OVERHEAD_BYTES = 200;
    private static final long CURSOR_START = Long.MAX_VALUE;

    /**
     * One recorded release. It omits the call's options and Reactor context, because they could keep the application's
     * objects from being garbage collected.
     */
    static final class Entry {

        final LockKey key;
        final String value;
        /**
         * The time from which the key should be free. It is later than the release if the release only set the key's
         * expiry, as for {@code holdAtLeast}.
         */
        final long keyFreeAtNanos;
        private final AtomicBoolean valueKnown;
        /**
         * The time after which this release is not worth repeating, for example because its key has expired anyway.
         * Guarded by the monitor of the enclosing list.
         */
        private long obsoleteAtNanos;
        /**
         * The time of this lock release on an artificial clock, in nanoseconds. The enclosing list uses this time to
         * order its releases and to drop old ones. The clock advances only when a release is recorded, and by one
         * second at most, so releases barely age during a Redis outage. Guarded by the monitor of the enclosing
         * {@link RecentReleasesForReplay}.
         */
        private long position;
        /**
         * Whether the library still has to check that this release is in effect. The check is needed after a reconnect,
         * because a failover may have promoted a replica that never received the release. Guarded by the monitor of the
         * enclosing list.
         */
        private boolean dueForCheck;

        /**
         * @param expiredNanos the time by which the key will have expired, even on a replica that never received the
         *     release
         */
        Entry(OwnedKey owned, long keyFreeAtNanos, long expiredNanos) {
            this.key = owned.key();
            this.value = owned.value();
            this.valueKnown = owned.valueKnown();
            this.keyFreeAtNanos = keyFreeAtNanos;
            this.obsoleteAtNanos = expiredNanos;
        }

        /**
         * Returns whether the application knows the released lock's owner value. If so, this release must not be
         * repeated after a failover: it could delete a new lock that the application has acquired with the same value.
         */
        boolean isOwnerValueExposed() {
            return valueKnown.get();
        }

        private boolean isObsolete(long now) {
            return isOwnerValueExposed() || now - obsoleteAtNanos >= 0;
        }

        private int estimatedBytes() {
            return ENTRY_OVERHEAD_BYTES + key.name().length() + key.onTheWire().length();
        }
    }

    /**
     * One batch of recently released keys to read after a reconnect, to check whether a failover has undone their
     * releases. Each reconnect starts a new pass through all recent releases, one batch at a time.
     *
     * @param passNumber identifies the pass that this batch is part of
     * @param releasesByKey the keys to read, each with the releases to check
     * @param nextCursor the position in the list of recent releases after which the next batch starts
     */
    record KeyBatchToCheck(long passNumber, Map<LockKey, List<Entry>> releasesByKey, long nextCursor) {
    }

    private final TimeSource clock;
    private final BooleanSupplier rateLimited;
    /** The recorded releases, latest first. Guarded by this object's monitor. */
    private final Deque<Entry> entries = new ArrayDeque<>();
    /** The estimated heap size of all entries. Guarded by this object's monitor. */
    private int bytes;
    /**
     * The current time, in nanoseconds, on a clock that measures the age of the recorded lock releases. Guarded by this
     * object's monitor.
     *
     * <p>Each newly recorded release advances the clock by the real time since the previous release, but by one second
     * at most. During a Redis outage no release is recorded, so the clock stands still. Even a long outage therefore
     * does not make this class discard releases as too old.
     */
    private long position;
    /** The time at which the latest release was added. Guarded by this object's monitor. */
    private long lastReplyNanos;
    /**
     * Finds a recorded release by the value that its holder had stored in the lock's key. Only
     * {@link #excludeFromReplay} needs this index, so it is built on first use to save memory. Guarded by this object's
     * monitor.
     */
    private @Nullable Map<String, Entry> entriesByOwnerValue;
    /**
     * The number of the current pass. A pass is one check of the recorded releases, to find those that were lost in a
     * failover. Each reconnect starts a new pass. A late reply from an earlier pass does not mark a release as checked,
     * because the reply may have come from the old primary. Guarded by this object's monitor.
     */
    private long passNumber;
    /**
     * Where to continue the search for releases that a failover has undone. The search goes from newest to oldest, and
     * continues with the entries whose {@code position} is below this value. Guarded by this object's monitor.
     */
    private long cursor = CURSOR_START;
    /**
     * Whether the periodic cleanup has found the list empty and closed it. A closed list accepts no entries. Guarded by
     * this object's monitor.
     */
    private boolean closed;

    RecentReleasesForReplay(TimeSource clock, BooleanSupplier rateLimited) {
        this.clock = clock;
        this.rateLimited = rateLimited;
        this.lastReplyNanos = clock.nanoTime();
    }

    /**
     * Remembers a lock release to which Redis has just replied, so that it can be sent again if a failover undoes it.
     * Drops the oldest entries if they exceed the limits on age or size. Returns false, and adds nothing, if the
     * periodic cleanup has already found this list empty and taken it out of use.
     */
    synchronized boolean tryAdd(Entry entry) {
        if (closed) {
            return false;
        }
        long now = clock.nanoTime();
        // Each recorded release gets a timestamp, which also serves as its position in the list. Advance the time by at
        // least one nanosecond, so that no two releases have the same position.
        position += Math.max(1, Math.min(now - lastReplyNanos, MAX_COUNTED_SILENCE_NANOS));
        lastReplyNanos = now;
        entry.position = position;
        entries.addFirst(entry);
        bytes += entry.estimatedBytes();
        if (entriesByOwnerValue != null) {
            entriesByOwnerValue.put(entry.value, entry);
        }
        while (mustDrop(entries.getLast(), now)) {
            removeFromSizeAndIndex(entries.removeLast());
        }
        return true;
    }

    private boolean mustDrop(Entry oldest, long now) {
        // After a reconnect, the library checks each release in this list, in case a failover has undone it. A release
        // that still awaits its check may stay beyond the list's usual age and size limits.
        // On a rate-limited server, however, the usual limits apply. Checks run slowly there, so unchecked releases
        // would pile up. Once the checks returned to full speed, that backlog would use up the server's request quota.
        if (oldest.dueForCheck && !oldest.isObsolete(now) && !rateLimited.getAsBoolean()) {
            // Drop this unchecked release only if the list exceeds twice its usual size limit. That makes room for
            // newer releases, which the next failover could undo. If a failover did undo the dropped release, its key
            // stays locked until it expires.
            return bytes > MAX_BYTES_WHILE_DUE;
        }
        return bytes > MAX_BYTES || position - oldest.position > RETENTION_NANOS;
    }

    private void removeFromSizeAndIndex(Entry entry) {
        bytes -= entry.estimatedBytes();
        if (entriesByOwnerValue != null) {
            entriesByOwnerValue.remove(entry.value, entry);
        }
    }

    /**
     * Ensures that the release with this key and value is not sent again after a failover. The application is locking
     * the key with the same value again, so a repeated release would delete its new lock.
     */
    synchronized void excludeFromReplay(LockKey key, String value) {
        if (entriesByOwnerValue == null) {
            Map<String, Entry> all = new HashMap<>();
            entries.forEach(entry -> all.putIfAbsent(entry.value, entry));
            entriesByOwnerValue = all;
        }
        Entry released = entriesByOwnerValue.get(value);
        if (released != null && released.key.equals(key)) {
            // Flag the release instead of removing it from the list. A task that repeats releases after a failover may
            // already have taken it from the list, and reads this flag just before sending.
            released.valueKnown.set(true);
        }
    }

    /**
     * Removes the releases that will never be sent again after a failover, for example because their keys have expired.
     * If the list is then empty, closes it to new entries and returns true.
     */
    synchronized boolean sweepAndCloseIfEmpty() {
        long now = clock.nanoTime();
        for (int remaining = entries.size(); remaining > 0; remaining--) {
            Entry oldest = entries.removeLast();
            if (oldest.isObsolete(now)) {
                removeFromSizeAndIndex(oldest);
            } else {
                // The loop rotates the whole deque once, so the kept entries end up in their original order.
                entries.addFirst(oldest);
            }
        }
        closed = entries.isEmpty();
        return closed;
    }

    /**
     * Flags the recent releases of the matching keys, so that each is checked in case a failover has undone it. Called
     * after a reconnect. Returns false, and changes nothing, if no release matches.
     */
    synchronized boolean tryMarkReleasesDueForCheck(Predicate<String> keysOnTheWire) {
        List<Entry> affected = entries.stream().filter(entry -> keysOnTheWire.test(entry.key.onTheWire())).toList();
        if (affected.isEmpty()) {
            return false;
        }
        affected.forEach(entry -> entry.dueForCheck = true);
        passNumber++;
        // After a reconnect, the library scans the recorded lock releases from newest to oldest, to find those that a
        // failover has undone. Restart that scan at the newest release. The new scan also covers any releases that an
        // earlier scan has left unchecked.
        cursor = CURSOR_START;
        return true;
    }

    /**
     * Returns the next group of keys to read in Redis, to check whether a failover has undone their releases.
     * Successive groups go from the latest release to the oldest. After the oldest, they start again at the latest, to
     * retry the releases whose check has failed. The group is empty when no release is left to check.
     */
    synchronized KeyBatchToCheck nextKeysToCheck(int maxKeys) {
        KeyBatchToCheck next = collectDueKeysBeforePosition(cursor, maxKeys);
        return next.releasesByKey.isEmpty() ? collectDueKeysBeforePosition(CURSOR_START, maxKeys) : next;
    }

    private KeyBatchToCheck collectDueKeysBeforePosition(long start, int maxKeys) {
        long now = clock.nanoTime();
        Map<LockKey, List<Entry>> keys = new LinkedHashMap<>();
        long end = start;
        for (Entry entry : entries) {
            if (entry.dueForCheck && entry.position < start && !entry.isObsolete(now)) {
                List<Entry> keyReleases = keys.get(entry.key);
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
     * Marks the recent releases of one lock key as checked. The check reads the key after a reconnect, and resends any
     * release that a failover has undone. This method is called only after the read and the resends have succeeded.
     *
     * @param round the batch of keys that included this key
     * @param releases the key's releases that were checked
     * @param onPrimary whether the check was conclusive. False if a read-only replica answered and listed none of the
     *     released locks, because the primary may still have one.
     */
    synchronized void onReleasesChecked(KeyBatchToCheck round, List<Entry> releases, boolean onPrimary) {
        long endOfWindow = clock.nanoTime() + RETENTION_NANOS;
        for (Entry release : releases) {
            // If the primary has confirmed that the released lock is gone, the release need not be remembered much
            // longer. But a failover may be about to replace that primary. So keep the release for up to 15 more
            // seconds, and let a reconnect in that time check it again. Only ever shorten the time for which it is
            // kept, or frequent reconnects would repeat the check forever.
            if (onPrimary && endOfWindow - release.obsoleteAtNanos < 0) {
                release.obsoleteAtNanos = endOfWindow;
            }
        }
        if (round.passNumber == passNumber) {
            releases.forEach(release -> release.dueForCheck = false);
            // Move on to the next batch of keys. If every read in a batch fails, this line is not reached, and the same
            // batch is read again.
            cursor = round.nextCursor;
        }
    }
}
