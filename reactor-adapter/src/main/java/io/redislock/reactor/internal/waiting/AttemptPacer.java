package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Decides when this process tries again to acquire a busy key. This class sends no commands itself, and is not
 * thread-safe.
 *
 * <p>The process normally tries again only after one of these events:
 * <ul>
 * <li>A waiting call's retry delay ends. Only this case counts against the call's limit on retries.
 * <li>This process sends a release of the key, or loses its own lease on the key.
 * <li>The key changes in Redis. If changes come in quick succession, the process may pause between attempts.
 * <li>The holder's lease expires. The process allows an extra millisecond, because {@code PTTL} rounds the time left.
 * </ul>
 */
final class AttemptPacer {

    /**
     * The kind of lock (exclusive, read or permit) that this process last requested and assumes to be unavailable. It
     * is {@code null} if the key may be free, so that a new attempt is worthwhile.
     */
    private @Nullable SharingMode busyFor;
    /**
     * Whether the lock's state in Redis may have changed since the last attempt to acquire it began, for example
     * through a release. Such a change makes another attempt worthwhile.
     */
    private boolean keyChanged;
    private boolean pollDue;
    private long holderExpiryNanos = Nanos.NEVER;
    private boolean keyWithoutExpiry;
    private long lastAttemptNanos;
    private boolean attemptedAfterChange;
    private boolean attemptedWhileHeldLocally;
    private @Nullable KeyChangeBackoff changeBackoff;

    /**
     * Returns the time at which it is worth trying again to acquire the lock. Returns {@link Nanos#NEVER} if no such
     * time is known, and this process must wait for an event, such as a change of the lock's key in Redis.
     */
    long nextAttemptNanos(SharingMode wanted, long now) {
        if (!isBusyFor(wanted)) {
            return now;
        }
        long afterExpiryNanos = holderExpiryNanos == Nanos.NEVER ? Nanos.NEVER
                : holderExpiryNanos + Nanos.PTTL_RESOLUTION_NANOS;
        return Math.min(afterExpiryNanos, nextAttemptAfterChangeNanos(now));
    }

    /**
     * Returns when to try again to acquire the key, now that it has changed in Redis. Returns {@link Nanos#NEVER} if no
     * change has been reported since the last attempt.
     */
    long nextAttemptAfterChangeNanos(long now) {
        return !keyChanged ? Nanos.NEVER : changeBackoff == null ? now : changeBackoff.nextAttemptNanos;
    }

    /**
     * Returns whether the first of the calls that wait for the lock is due to try again.
     *
     * <p>Only the first call tries, on behalf of all waiting calls. When Redis's change notifications are unavailable,
     * the calls rely on such retries to notice a release. In that case, a retry that falls due for a call further back
     * also makes the first call try.
     */
    boolean isRetryDue(Waiter first) {
        return first.isAwaiting() || pollDue;
    }

    boolean isBusyFor(SharingMode wanted) {
        return wanted.equals(busyFor);
    }

    /**
     * Returns whether a "busy" reply to the last attempt proves that the key is busy for the given waiter. It does not
     * if the attempt began before the waiter's call, because the key may have been freed in between. Nor does it if
     * this process itself held the key when the attempt began, because that holder may have released it since.
     */
    boolean isBusyReplyValidFor(Waiter waiter) {
        return waiter.startNanos <= lastAttemptNanos && !attemptedWhileHeldLocally;
    }

    /** Returns the time left on the current holder's lease, or {@code null} if it has no expiry or is not known. */
    @Nullable Duration holderRemainingLease(long now) {
        return holderExpiryNanos == Nanos.NEVER ? null : Duration.ofNanos(Math.max(0, holderExpiryNanos - now));
    }

    /** Returns whether the last reply said that the key is busy and has no expiry. */
    boolean isKeyWithoutExpiry() {
        return keyWithoutExpiry;
    }

    long lastAttemptNanos() {
        return lastAttemptNanos;
    }

    boolean didLastAttemptFollowChange() {
        return attemptedAfterChange;
    }

    boolean wasAttemptedWhileHeldLocally() {
        return attemptedWhileHeldLocally;
    }

    /**
     * Requests an attempt to acquire the key, unless this process has made one within the last {@code retryDelay}.
     *
     * <p>This method is used only when Redis's change notifications are unavailable, so that the process must poll to
     * notice a release. The first waiting call may have a long retry delay, so the calls behind it request polls too.
     */
    void requestPollUnlessRecentlyAttempted(Duration retryDelay, long now) {
        pollDue |= now - lastAttemptNanos >= retryDelay.toNanos();
    }

    void clearPollDue() {
        pollDue = false;
    }

    void onKeyChanged() {
        keyChanged = true;
    }

    void onKeyMayBeFree() {
        busyFor = null;
    }

    void onAttemptStarted(SharingMode wanted, boolean heldLocally, long now) {
        lastAttemptNanos = now;
        attemptedAfterChange = keyChanged;
        attemptedWhileHeldLocally = heldLocally;
        keyChanged = false;
        // Assume already that this attempt will find the lock busy, instead of recording that when Redis replies. This
        // process may release the lock before the reply arrives. An outdated "busy" reply must not overwrite the news
        // that the lock is free.
        busyFor = wanted;
    }

    void onAcquired() {
        holderExpiryNanos = Nanos.NEVER;
        keyWithoutExpiry = false;
        changeBackoff = null;
        keyChanged = false;
        onKeyMayBeFree();
    }

    /**
     * Records that the last attempt found the key busy.
     *
     * @param remaining the time left on the holder's lease, or {@code null} if the key has no expiry
     * @param shared whether the key may have several holders
     */
    void recordBusyReply(@Nullable Duration remaining, Duration retryDelay, boolean shared, long now) {
        long endNanos = remaining == null ? Nanos.NEVER : Nanos.addCapped(now, remaining);
        // Compare the key's expiry time in this busy reply with that in the previous busy reply. If they differ by more
        // than 2 ms of measuring error, assume that the lock has a new holder. A renewal looks the same, which is
        // harmless: a new holder only resets the pause between attempts.
        boolean newHolder = changeBackoff == null
                || Math.abs(holderExpiryNanos - endNanos) > KeyChangeBackoff.MIN_GAP_NANOS;
        holderExpiryNanos = endNanos;
        keyWithoutExpiry = remaining == null;
        if (changeBackoff == null) {
            changeBackoff = new KeyChangeBackoff(retryDelay);
        }
        changeBackoff.adjustGapAfterBusyReply(newHolder, attemptedAfterChange, shared, now);
    }

    /**
     * Limits how soon a change notification from Redis may trigger another attempt to acquire a busy lock.
     *
     * <p>When its client tracking table overflows, Redis reports changes that did not happen, which could cause a flood
     * of attempts. So the pause between attempts grows whenever such an attempt finds the same holder as before. A new
     * holder resets the pause.
     */
    private static final class KeyChangeBackoff {

        /**
         * The shortest pause between two attempts to acquire a lock, when change notifications from Redis trigger both
         * attempts.
         */
        private static final long MIN_GAP_NANOS = 2 * Nanos.PTTL_RESOLUTION_NANOS;
        /**
         * Sets how fast the pause between attempts to acquire a read lock or a semaphore permit grows. With 16, each
         * fruitless attempt lengthens the pause by a sixteenth. Growth this slow keeps the pause short compared with
         * the total time waited.
         */
        private static final int SHARED_KEY_GROWTH_DIVISOR = 16;

        private final long maxGapNanos;
        private long gapNanos;
        /** The earliest time at which a change of the key may cause another attempt. */
        private long nextAttemptNanos;

        /**
         * Creates a backoff whose pause between attempts can grow to half of {@code delay}, or to one second if that is
         * less.
         *
         * @param delay the waiter's initial retry delay
         */
        KeyChangeBackoff(Duration delay) {
            this.maxGapNanos = Math.min(ProcessQueueStore.RENEWAL_PERIOD.toNanos(), delay.dividedBy(2).toNanos());
        }

        void adjustGapAfterBusyReply(boolean newHolder, boolean afterChange, boolean shared, long now) {
            if (newHolder) {
                gapNanos = afterChange ? MIN_GAP_NANOS : 0;
            } else if (afterChange) {
                // Redis reported a change, but the key is still busy and has the same expiry time. The notification was
                // probably false, so wait longer before reacting to the next one. For an exclusive lock, double the
                // wait. For a key with several holders, lengthen it only slightly: the notification may have been real,
                // because one holder can leave without changing the key's expiry time.
                long growth = shared ? gapNanos / SHARED_KEY_GROWTH_DIVISOR : gapNanos;
                gapNanos = Math.max(MIN_GAP_NANOS, Math.min(maxGapNanos, gapNanos + growth));
            }
            nextAttemptNanos = now + gapNanos;
        }
    }
}
