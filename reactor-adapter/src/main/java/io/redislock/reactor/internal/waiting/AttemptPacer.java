package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Decides when to send another attempt for a busy key (rule 3). Not thread-safe.
 *
 * <p>A loss of this process's own lease is a reason for an attempt, just as its release is. Only the end of a retry
 * delay counts against a waiter's limit on retries.
 */
final class AttemptPacer {

    /** The mode of the last attempt while the key is assumed to be busy for it, or null if the key may be free. */
    private @Nullable SharingMode busyFor;
    /** Whether the key may have changed since the last attempt began. */
    private boolean keyChanged;
    private boolean pollDue;
    private long holderExpiryNanos = Nanos.NEVER;
    private boolean keyWithoutExpiry;
    private long lastAttemptNanos;
    private boolean attemptedAfterChange;
    private boolean attemptedWhileHeldLocally;
    private @Nullable KeyChangeBackoff changeBackoff;

    /** Returns {@link Nanos#NEVER} if the next attempt must wait for an event, such as a change of the key. */
    long nextAttemptNanos(SharingMode wanted, long now) {
        if (!isBusyFor(wanted)) {
            return now;
        }
        long afterExpiryNanos = holderExpiryNanos == Nanos.NEVER ? Nanos.NEVER
                : holderExpiryNanos + Nanos.PTTL_RESOLUTION_NANOS;
        return Math.min(afterExpiryNanos, nextAttemptAfterChangeNanos(now));
    }

    long nextAttemptAfterChangeNanos(long now) {
        return !keyChanged ? Nanos.NEVER : changeBackoff == null ? now : changeBackoff.nextAttemptNanos;
    }

    boolean isRetryDue(Waiter first) {
        return first.isAwaiting() || pollDue;
    }

    boolean isBusyFor(SharingMode wanted) {
        return wanted.equals(busyFor);
    }

    /**
     * Returns whether a "busy" reply to the last attempt is evidence for this waiter (rule 5). The key may have been
     * freed between an older attempt and the call. Likewise, a holder in this process may have released it since the
     * attempt began.
     */
    boolean isBusyReplyValidFor(Waiter waiter) {
        return waiter.startNanos <= lastAttemptNanos && !attemptedWhileHeldLocally;
    }

    /** Returns {@code null} if the holder's lease has no expiry or is not known. */
    @Nullable Duration holderRemainingLease(long now) {
        return holderExpiryNanos == Nanos.NEVER ? null : Duration.ofNanos(Math.max(0, holderExpiryNanos - now));
    }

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
     * Without tracking, this process must poll to notice a release. The first waiter may have a long retry delay, so
     * the waiters behind it request polls too, which count as retries that are due for the first.
     */
    void requestPollIfDue(Duration retryDelay, long now) {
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
        // Assume now that the key is busy, instead of recording that at the reply. This process may release the key in
        // between, and an outdated "busy" reply must not overwrite the news that it is free.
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
        // An expiry that differs from the previous reply's by more than 2 ms of measuring error suggests a new holder.
        // A renewal looks the same, which is harmless: it only resets the gap between attempts.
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
     * Limits how soon a change of the key may trigger another attempt (rule 4). When its tracking table overflows,
     * Redis reports changes that did not happen, which could cause a flood of attempts. The gap between attempts can
     * grow to half of the waiter's initial retry delay, or to one second if that is less.
     */
    private static final class KeyChangeBackoff {

        private static final long MIN_GAP_NANOS = 2 * Nanos.PTTL_RESOLUTION_NANOS;
        /** Growth by a sixteenth keeps the gap short compared with the total time waited. */
        private static final int SHARED_KEY_GROWTH_DIVISOR = 16;

        private final long maxGapNanos;
        private long gapNanos;
        private long nextAttemptNanos;

        KeyChangeBackoff(Duration delay) {
            this.maxGapNanos = Math.min(ProcessQueueStore.RENEWAL_PERIOD.toNanos(), delay.dividedBy(2).toNanos());
        }

        void adjustGapAfterBusyReply(boolean newHolder, boolean afterChange, boolean shared, long now) {
            if (newHolder) {
                gapNanos = afterChange ? MIN_GAP_NANOS : 0;
            } else if (afterChange) {
                // The expiry is the same, so the reported change was probably false. On a shared key it may have been
                // real, because one holder can leave without changing the expiry, so the gap grows only slightly there.
                long growth = shared ? gapNanos / SHARED_KEY_GROWTH_DIVISOR : gapNanos;
                gapNanos = Math.max(MIN_GAP_NANOS, Math.min(maxGapNanos, gapNanos + growth));
            }
            nextAttemptNanos = now + gapNanos;
        }
    }
}
