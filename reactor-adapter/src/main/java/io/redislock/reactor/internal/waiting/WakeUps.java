package io.redislock.reactor.internal.waiting;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * When an attempt for a key is worthwhile in addition to the schedules of its waiters: the key has changed, this
 * process has released it, or the holder's lease is over. Such an attempt uses up no retry. Not thread-safe.
 *
 * <pre>
 *   released here ---------- at once, behind the release; or after a pause, when other processes have their turn
 *   changed ---------------- at once; or a little later, see {@link ChangePace}
 *   changed meanwhile ------ when the attempt in flight is answered
 *   holder's lease over ---- a millisecond later
 * </pre>
 */
final class WakeUps {

    /** PTTL counts whole milliseconds, and a key is gone when they are over. */
    private static final long PAST_THE_END_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /** Why an attempt is made. */
    private enum Reason { SCHEDULE, CHANGE, RELEASE, PAUSE_IS_OVER }

    /** Created at the first release while callers wait here. */
    private @Nullable ProcessFairness fairness;
    private long nextNanos = LockTable.NEVER;
    private Reason nextReason = Reason.SCHEDULE;

    private Reason askedFor = Reason.SCHEDULE;
    private long askedNanos;
    private boolean changedMeanwhile;
    private long roundTripNanos;
    private long holderEndNanos = LockTable.NEVER;
    private @Nullable ChangePace pace;

    /** Whether this must be kept while the lock is held and no caller waits. */
    boolean isContended() {
        return fairness != null;
    }

    /** When the next additional attempt is worthwhile. */
    long nextNanos() {
        return nextNanos;
    }

    /** Whether other processes have their turn. */
    boolean isPausing(long now) {
        return nextReason == Reason.PAUSE_IS_OVER && now < nextNanos;
    }

    /** Whether the last attempt was made because the key had changed. */
    boolean askedAfterChange() {
        return askedFor == Reason.CHANGE;
    }

    /** How long ago the last attempt was made. */
    long sinceAskedNanos(long now) {
        return now - askedNanos;
    }

    /** What is left of the holder's lease; {@code null} when it has no end or is not known. */
    @Nullable Duration holderRemaining(long now) {
        return holderEndNanos == LockTable.NEVER ? null : Duration.ofNanos(Math.max(0, holderEndNanos - now));
    }

    /** An attempt is made. */
    void asked(long now) {
        askedNanos = now;
        changedMeanwhile = false;
        if (isPausing(now)) {
            askedFor = Reason.SCHEDULE; // the last attempt of a waiter; the pause goes on
        } else {
            askedFor = nextReason;
            next(LockTable.NEVER, Reason.SCHEDULE);
        }
    }

    /** This process has got the lock. */
    void acquired(long now) {
        if (fairness != null && askedFor != Reason.RELEASE) {
            fairness.acquired(now, askedFor == Reason.PAUSE_IS_OVER);
        }
        holderEndNanos = LockTable.NEVER;
        pace = null;
        next(LockTable.NEVER, Reason.SCHEDULE);
    }

    /**
     * An attempt was busy.
     *
     * @param holderRemaining what is left of the holder's lease; {@code null} when it has no end
     * @param heldHere whether the holder is in this process, which then knows when the lease ends
     * @param retryDelay that of the waiter that the attempt was made for
     * @param shared whether the key may have several holders
     */
    void busy(long now, @Nullable Duration holderRemaining, boolean heldHere, Duration retryDelay, boolean shared) {
        roundTripNanos = now - askedNanos;
        holderEndNanos = holderRemaining == null ? LockTable.NEVER : LockTable.after(now, holderRemaining);
        if (pace == null) {
            pace = new ChangePace(retryDelay);
        }
        pace.busy(now, holderEndNanos, askedFor == Reason.CHANGE, shared);
        if (fairness != null && !heldHere && askedFor == Reason.PAUSE_IS_OVER) {
            fairness.pauseWasUsed();
        }
        if (isPausing(now)) {
            return;
        }
        if (changedMeanwhile) {
            planAfterChange(now);
        } else {
            next(heldHere ? LockTable.NEVER : pastHoldersEnd(), Reason.SCHEDULE);
        }
    }

    /** The key has changed, or may have. */
    void changed(long now, boolean asking) {
        if (asking) {
            changedMeanwhile = true;
        } else if (!isPausing(now)) {
            planAfterChange(now);
        }
    }

    /** This process has just sent its release. */
    void released(long now, boolean asking, boolean hasQueue) {
        if (asking) {
            changedMeanwhile = true;
        } else if (!isPausing(now)) {
            if (fairness == null) {
                fairness = new ProcessFairness(now, hasQueue);
            }
            if (fairness.mayGoOn(now, hasQueue)) {
                next(now, Reason.RELEASE);
            } else {
                next(now + ProcessFairness.pauseNanos(roundTripNanos), Reason.PAUSE_IS_OVER);
            }
        }
    }

    /** The last attempt gave neither a lock nor the answer "busy". */
    void askAgain(long now) {
        if (!isPausing(now)) {
            next(now, Reason.SCHEDULE);
        }
    }

    /** Other processes in the queue come first, which makes a pause needless. */
    void queued(long now) {
        next(now, Reason.SCHEDULE);
    }

    private void planAfterChange(long now) {
        long gap = pace == null ? 0 : pace.gapLeft(now);
        next(Math.min(pastHoldersEnd(), now + gap), Reason.CHANGE);
    }

    private long pastHoldersEnd() {
        return holderEndNanos == LockTable.NEVER ? LockTable.NEVER : holderEndNanos + PAST_THE_END_NANOS;
    }

    private void next(long nanos, Reason reason) {
        nextNanos = nanos;
        nextReason = reason;
    }
}
