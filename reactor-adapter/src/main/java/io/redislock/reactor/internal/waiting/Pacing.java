package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.store.QueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Whether this process has a reason to ask for a key that it has found busy (rule 3). It records what the last attempt
 * found and what has happened since, and sends nothing. Not thread-safe.
 *
 * <pre>
 *   a waiter's retry is due -------- at once
 *   released here ------------------ at once, behind the release
 *   changed ------------------------ at once, or a little later: see {@link ChangePace}
 *   the holder's lease is over ----- a millisecond later
 * </pre>
 * Only the first of these uses up a retry.
 */
final class Pacing {

    /** What the key was last found busy for; {@code null} when it may be free by now. */
    private @Nullable Sharing busyFor;
    /** Whether a change was reported since the last attempt was made. */
    private boolean changed;
    private boolean polled;
    private long holderEndNanos = Moments.NEVER;
    private boolean neverExpires;
    private long askedNanos;
    private boolean askedAfterChange;
    private boolean askedWhileHeldHere;
    private @Nullable ChangePace pace;

    /** When there is a reason to ask; {@link Moments#NEVER} when only an event can bring one. */
    long nextNanos(Sharing wanted, long now) {
        if (!isBusyFor(wanted)) {
            return now;
        }
        long pastTheEnd = holderEndNanos == Moments.NEVER ? Moments.NEVER : holderEndNanos + Moments.PTTL_NANOS;
        return Math.min(pastTheEnd, afterChangeNanos(now));
    }

    /** The same, if only a change of the key counts as a reason. */
    long afterChangeNanos(long now) {
        return !changed ? Moments.NEVER : pace == null ? now : pace.nextNanos;
    }

    /** Whether the first waiter's own retry is due, or one behind it has {@link #poll polled} during this event. */
    boolean isRetryDue(Waiter first) {
        return first.isAwaiting() || polled;
    }

    boolean isBusyFor(Sharing wanted) {
        return wanted.equals(busyFor);
    }

    /** Whether a busy answer to the last attempt is evidence for this waiter: it must be newer than the call. */
    boolean isEvidenceFor(Waiter waiter) {
        return waiter.startNanos <= askedNanos && !askedWhileHeldHere;
    }

    /** What is left of the holder's lease; {@code null} when it has no end or is not known. */
    @Nullable Duration holderRemaining(long now) {
        return holderEndNanos == Moments.NEVER ? null : Duration.ofNanos(Math.max(0, holderEndNanos - now));
    }

    /** Whether the last answer was that the key has no expiry. */
    boolean neverExpires() {
        return neverExpires;
    }

    long askedNanos() {
        return askedNanos;
    }

    boolean askedAfterChange() {
        return askedAfterChange;
    }

    boolean askedWhileHeldHere() {
        return askedWhileHeldHere;
    }

    /** Where changes go unreported, any waiter's retry is a reason, unless an attempt was made within its delay. */
    void poll(Duration retryDelay, long now) {
        polled |= now - askedNanos >= retryDelay.toNanos();
    }

    void eventHandled() {
        polled = false;
    }

    void changed() {
        changed = true;
    }

    void mayBeFree() {
        busyFor = null;
    }

    void asked(Sharing wanted, boolean heldHere, long now) {
        askedNanos = now;
        askedAfterChange = changed;
        askedWhileHeldHere = heldHere;
        changed = false;
        busyFor = wanted; // set before the answer, so that a release in between can clear it
    }

    void acquired() {
        holderEndNanos = Moments.NEVER;
        neverExpires = false;
        pace = null;
        changed = false;
        mayBeFree();
    }

    /**
     * @param remaining of the holder's lease; {@code null} when it has no end
     * @param shared whether the key may have several holders
     */
    void busy(@Nullable Duration remaining, Duration retryDelay, boolean shared, long now) {
        long endNanos = remaining == null ? Moments.NEVER : Moments.after(now, remaining);
        boolean newHolder = pace == null || Math.abs(holderEndNanos - endNanos) > ChangePace.SHORTEST_GAP_NANOS;
        holderEndNanos = endNanos;
        neverExpires = remaining == null;
        if (pace == null) {
            pace = new ChangePace(retryDelay);
        }
        pace.busy(newHolder, askedAfterChange, shared, now);
    }

    /**
     * How soon after a busy attempt a change of the key may lead to another (rule 4).
     *
     * <p>The server reports only that the key has changed. When the holders change, an attempt every few milliseconds
     * is worthwhile. When an attempt finds the same holder again, the gap doubles: a server whose table of watched keys
     * overflows reports changes that did not happen. So there are few attempts within one delay of a schedule, whatever
     * the server reports. On a shared key the gap grows slowly, because the release of one holder among several looks
     * the same.
     */
    private static final class ChangePace {

        /** Also how far apart two readings of the same lease's end can be. */
        private static final long SHORTEST_GAP_NANOS = 2 * Moments.PTTL_NANOS;
        /** On a shared key the gap grows by this part of itself, and so stays about this part of the time waited. */
        private static final int SHARED_PART = 16;

        private final long longestGapNanos;
        private long gapNanos;
        /** The earliest moment for an attempt after a change. */
        private long nextNanos;

        /** @param delay the first delay of the schedule: the gap grows to half of it, or to a second at most */
        ChangePace(Duration delay) {
            this.longestGapNanos = Math.min(QueueStore.RENEWAL.toNanos(), delay.dividedBy(2).toNanos());
        }

        void busy(boolean newHolder, boolean afterChange, boolean shared, long now) {
            if (newHolder) {
                gapNanos = afterChange ? SHORTEST_GAP_NANOS : 0;
            } else if (afterChange) {
                long growth = shared ? gapNanos / SHARED_PART : gapNanos;
                gapNanos = Math.max(SHORTEST_GAP_NANOS, Math.min(longestGapNanos, gapNanos + growth));
            }
            nextNanos = now + gapNanos;
        }
    }
}
