package io.redislock.reactor.internal.holding;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.HoldLimit;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;

/**
 * Marks a lease as lost at its deadline or at the end of {@code maxHold}, without a Redis command. It also triggers the
 * holder note, and computes how long the key must stay after a release.
 *
 * <p>If time is left when the timer fires, for example after a renewal, it sets itself again. It would notice a
 * shortened expiry too late, so {@link HeldLease} runs the check at once when the application has replaced the expiry.
 *
 * <p>A lease that an owner keeps has a {@link HoldLimit} for that owner and for each running call, which take the place
 * of {@code maxHold}. So do the limits of read locks that have joined the lease, once no other holder is left.
 *
 * <p>A call that locks several keys holds its first keys while it waits for the others. During that wait, they are
 * <i>reserved</i>: the time does not count toward {@code maxHold} or {@code holdAtLeast}, and {@code HeldLease} renews
 * them even if the options turn renewal off, so that they do not expire.
 */
public final class LeaseExpiryAndMaxHoldTimer extends Deadline {

    private final HeldLeaseState held;
    private final Deadlines deadlines;
    private final HolderNoteWriter notes;
    /** How long the key was reserved, or {@code null} while it still is. */
    private volatile @Nullable Duration reservedFor = Duration.ZERO;
    private volatile @Nullable Supplier<Duration> holdOfEndedCalls;
    private volatile Duration holdAfter;
    /** Is replaced under the monitor. */
    private volatile List<HoldLimit> limits = List.of();
    @GuardedBy("this")
    private boolean limitsHaveEnded;
    private volatile boolean maxHoldReplaced;
    private volatile boolean used;
    private volatile boolean stopped;
    private volatile boolean holderNoteDue;

    LeaseExpiryAndMaxHoldTimer(HeldLeaseState held, Deadlines deadlines, HolderNoteWriter notes) {
        this.held = held;
        this.deadlines = deadlines;
        this.notes = notes;
        this.holdAfter = held.options().holdAfter();
    }

    synchronized void scheduleNextCheck() {
        unset();
        Duration remaining = timeUntilExpiryOrMaxHold();
        for (HoldLimit limit : limits) {
            remaining = Durations.min(remaining, timeUntil(limit));
        }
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
        for (HoldLimit limit : limits) {
            LockLoss loss = !stopped && timeUntil(limit).isZero() ? limit.onReached() : null;
            if (loss != null) {
                held.lease().lose(loss);
            }
        }
        if (!stopped && !timeUntilExpiryOrMaxHold().isZero()) {
            holderNoteDue = held.heldDuration().compareTo(HolderNoteWriter.MIN_HOLD_TIME) >= 0;
            scheduleNextCheck();
            refreshHolderNote();
        }
    }

    private static Duration timeUntil(HoldLimit limit) {
        return Durations.max(limit.remaining(), Duration.ZERO);
    }

    /** Dispose of the result when the limit's holder ends. */
    public synchronized Disposable add(HoldLimit limit) {
        List<HoldLimit> more = new ArrayList<>(limitsHaveEnded ? List.of() : limits);
        more.add(limit);
        limits = more;
        limitsHaveEnded = false;
        if (limit.remaining().compareTo(held.lease().remaining()) < 0) {
            scheduleNextCheck();
        }
        return () -> remove(limit);
    }

    /** The last limit stays in force, for a reentrant call that outlasts all other holders. */
    private synchronized void remove(HoldLimit limit) {
        List<HoldLimit> rest = new ArrayList<>(limits);
        rest.remove(limit);
        limitsHaveEnded |= rest.isEmpty();
        limits = rest.isEmpty() ? limits : rest;
    }

    void refreshHolderNote() {
        if (holderNoteDue) {
            notes.writeOrRefresh(held);
        }
    }

    /** Returns zero if the lease is not held. If {@code maxHold} has been reached, marks the lease as lost. */
    public Duration timeUntilExpiryOrMaxHold() {
        Duration remaining = held.lease().remaining();
        Duration maxHold = maxHoldReplaced ? null : held.options().maxHold().orElse(null);
        Duration holdLeft = maxHold == null ? null : maxHold.minus(countedHoldTime());
        if (holdLeft == null || remaining.compareTo(holdLeft) < 0 || held.holders().areOnlyJoinedReadersLeft()) {
            return remaining;
        }
        if (holdLeft.isNegative() || holdLeft.isZero()) {
            held.lease().lose(LockLoss.MAX_HOLD_REACHED);
            return Duration.ZERO;
        }
        return holdLeft;
    }

    /** Zero or less means that the key can be deleted at once. */
    Duration keyLifetimeAfterRelease() {
        // If the lock never reached the application, there is no reason to keep its key.
        if (!used) {
            return Duration.ZERO;
        }
        return held.mustLeaveKeyToExpire() ? timeUntilKeyExpires() : remainingMinimumHold();
    }

    /** Returns how long the key stays if it is left to expire instead of being deleted. */
    public Duration timeUntilKeyExpires() {
        return Durations.max(remainingMinimumHold(), held.lease().validity().remaining(held.clock()));
    }

    private Duration remainingMinimumHold() {
        Duration own = Durations.max(held.options().holdAtLeast().minus(countedHoldTime()), holdAfter);
        Supplier<Duration> ofEnded = holdOfEndedCalls;
        return ofEnded == null ? own : Durations.max(own, ofEnded.get());
    }

    /**
     * Makes the key of a kept lease stay for the minimum hold of a call that has ended, and returns the rest of that
     * hold. A writer's {@code holdAfter} begins again at the release, because its writes take effect only then.
     */
    synchronized Duration onCallEnded(LockOptions call, Duration heldFor) {
        Duration hold = Durations.max(call.holdAtLeast().minus(heldFor), call.holdAfter());
        Supplier<Duration> earlier = holdOfEndedCalls;
        if (earlier == null || hold.compareTo(earlier.get()) > 0) {
            holdOfEndedCalls = held.clock().startCountdown(hold);
        }
        holdAfter = held.options().isReadLock() ? Duration.ZERO
                : Durations.max(holdAfter, call.holdAfter());
        return hold;
    }

    /** Returns how much longer the call that has acquired the lease may hold it. */
    public Duration timeLeftOfFirstCall() {
        return held.options().maxHold().map(limit -> limit.minus(countedHoldTime())).orElseGet(held.lease()::remaining);
    }

    /** Returns the time that has counted toward it, or {@code null} if the lease is unused, and so keeps it. */
    @Nullable Duration replaceMaximumHold() {
        maxHoldReplaced = used;
        return used ? countedHoldTime() : null;
    }

    private Duration countedHoldTime() {
        Duration uncounted = reservedFor;
        return uncounted == null ? Duration.ZERO : held.heldDuration().minus(uncounted);
    }

    /** Reserves the key until {@link #recordStartOfUse} is called. */
    void suspendHoldLimits() {
        reservedFor = null;
    }

    /** Ends the key's reservation and returns its length, or returns {@code null} if the key is not reserved. */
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
        if (holderNoteDue) {
            notes.expireNoteWithLockKey(held, held.lease().loss().isEmpty() ? keyLifetimeAfterRelease()
                    : Duration.ZERO);
        }
    }
}
