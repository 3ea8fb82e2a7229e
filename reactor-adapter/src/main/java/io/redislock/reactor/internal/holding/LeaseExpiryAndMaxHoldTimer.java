package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The local timer that marks a held lock as lost when the lock expires or reaches its maximum hold time,
 * {@code maxHold}. It needs no Redis command for that.
 *
 * <p>Each time the timer fires, it checks how much time the lock has left. If time is left, for example because the
 * lock was renewed, the timer sets itself again. The application can also replace the lock's expiry with a shorter one,
 * which the timer would notice too late. So after the expiry has been replaced, {@link HeldLease} runs the check at
 * once.
 *
 * <p>A call that locks several keys holds its first keys while it waits for the others. During that wait, the first
 * keys are <i>reserved</i>, which has two effects. The wait does not count toward the maximum or minimum hold time. And
 * {@code HeldLease} renews the keys even if the options turn renewal off, so that they do not expire during the wait.
 *
 * <p>This class also has two smaller jobs:
 * <ul>
 *   <li>It triggers the writing of an extra Redis key that tells operators who holds the lock.
 *   <li>It computes how long the lock's key must stay in Redis after a release, for example to complete a minimum hold
 *       time.
 * </ul>
 */
public final class LeaseExpiryAndMaxHoldTimer extends Deadline {

    private final HeldLeaseState held;
    private final Deadlines deadlines;
    private final HolderNoteWriter notes;
    /**
     * How long a call with several keys, such as {@code withLocks}, held this key before it had all the others. That
     * time does not count toward {@code maxHold} and {@code holdAtLeast}. The field is {@code null} until the call has
     * all its keys.
     */
    private volatile @Nullable Duration reservedFor = Duration.ZERO;
    private volatile boolean used;
    private volatile boolean stopped;
    /**
     * Whether the lease has been held long enough to get a holder note, a Redis key that tells operators who holds the
     * lock.
     */
    private volatile boolean holderNoteDue;

    LeaseExpiryAndMaxHoldTimer(HeldLeaseState held, Deadlines deadlines, HolderNoteWriter notes) {
        this.held = held;
        this.deadlines = deadlines;
        this.notes = notes;
    }

    synchronized void scheduleNextCheck() {
        unset();
        Duration remaining = timeUntilExpiryOrMaxHold();
        if (holderNoteDue || remaining.compareTo(HolderNoteWriter.MIN_HOLD_TIME) <= 0) {
            deadlines.set(this, held.options().expiry(), remaining);
        } else {
            deadlines.set(this, HolderNoteWriter.MIN_HOLD_TIME);
        }
        if (stopped) {
            unset(); // The timer was stopped concurrently, so cancel the check just scheduled.
        }
    }

    @Override
    protected void due() {
        if (!stopped && !timeUntilExpiryOrMaxHold().isZero()) {
            holderNoteDue = held.heldDuration().compareTo(HolderNoteWriter.MIN_HOLD_TIME) >= 0;
            scheduleNextCheck();
            refreshHolderNote();
        }
    }

    void refreshHolderNote() {
        if (holderNoteDue) {
            notes.writeOrRefresh(held);
        }
    }

    /**
     * Returns the time until the lease's deadline or the end of {@code maxHold}, whichever comes first, or zero if the
     * lease is not held. If {@code maxHold} has been reached, this call marks the lease as lost.
     */
    public Duration timeUntilExpiryOrMaxHold() {
        Duration remaining = held.lease().remaining();
        Duration maxHold = held.options().maxHold().orElse(null);
        Duration holdLeft = maxHold == null ? null : maxHold.minus(countedHoldTime());
        if (holdLeft == null || remaining.compareTo(holdLeft) < 0) {
            return remaining;
        }
        if (holdLeft.isNegative() || holdLeft.isZero()) {
            held.lease().lose(LockLoss.MAX_HOLD_REACHED);
            return Duration.ZERO;
        }
        return holdLeft;
    }

    /**
     * Returns how long the lock's key must stay in Redis after a release. Zero or less means that the key can be
     * deleted at once.
     *
     * <p>Two options can keep the key: {@code holdAtLeast} is a minimum total hold time, and {@code holdAfter} is an
     * extra time after the release. The key stays until both have passed.
     */
    Duration keyLifetimeAfterRelease() {
        // If the lock never reached the application, there is no reason to keep its key.
        if (!used) {
            return Duration.ZERO;
        }
        // If revoke() has cancelled the holder's work, that work may still be running. In that case, keep the key at
        // least until its current expiry, so that no other caller gets the lock too early.
        return held.mustLeaveKeyToExpire() ? timeUntilKeyExpires() : remainingMinimumHold();
    }

    /**
     * Returns how long the key stays in Redis if it is left to expire instead of being deleted: the rest of the lease,
     * or longer if {@code holdAtLeast} or {@code holdAfter} requires it.
     */
    public Duration timeUntilKeyExpires() {
        return Collections.max(List.of(remainingMinimumHold(), held.lease().validity().remaining(held.clock())));
    }

    private Duration remainingMinimumHold() {
        Duration rest = held.options().holdAtLeast().minus(countedHoldTime());
        return rest.compareTo(held.options().holdAfter()) > 0 ? rest : held.options().holdAfter();
    }

    private Duration countedHoldTime() {
        Duration uncounted = reservedFor;
        return uncounted == null ? Duration.ZERO : held.heldDuration().minus(uncounted);
    }

    /**
     * Stops the hold time from counting toward {@code maxHold} and {@code holdAtLeast} until {@link #recordStartOfUse}
     * is called. This is for a call such as {@code withLocks} that has acquired this key and still waits for others.
     */
    void suspendHoldLimits() {
        reservedFor = null;
    }

    /**
     * Records that the application has begun to use the lock. A call that locks several keys, such as
     * {@code withLocks}, holds its first keys while it waits for the others. That wait ends here, and does not count
     * toward the maximum or minimum hold time.
     *
     * @return how long this key was held during such a wait, or {@code null} if there was no such wait to end
     */
    @Nullable Duration recordStartOfUse() {
        used = true;
        if (reservedFor != null) {
            return null;
        }
        reservedFor = held.heldDuration();
        return reservedFor;
    }

    boolean isStopped() {
        return stopped;
    }

    void stopAndEndHolderNote() {
        stopped = true;
        unset();
        // The note that tells operators who holds the lock is deleted. If the lock's key stays in Redis after the
        // release, as with holdAtLeast, the note expires together with the key instead.
        if (holderNoteDue) {
            notes.expireNoteWithLockKey(held, held.lease().loss().isEmpty() ? keyLifetimeAfterRelease()
                    : Duration.ZERO);
        }
    }
}
