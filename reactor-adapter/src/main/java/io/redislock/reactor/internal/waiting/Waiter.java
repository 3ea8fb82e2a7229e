package io.redislock.reactor.internal.waiting;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * An {@link AcquireCall} in the {@link WaitQueue} of its key: what it waits for next, and how many retries and how much
 * time it has left. It is passive. Guarded by the monitor of the key.
 *
 * <pre>
 *   OUTSIDE ----> AWAITING ---- busy ----> SCHEDULED or IDLE ---- due ----> AWAITING ... ----> OUTSIDE
 * </pre>
 */
public final class Waiter extends AcquireCall {

    enum State {
        /** Not in the queue yet, or no longer. */
        OUTSIDE,
        /** An attempt of its own is due, so the next answer counts for it. */
        AWAITING,
        /** Waits for its next retry. */
        SCHEDULED,
        /** Waits for the end of its wait, because its retries would send nothing and have no limit. */
        IDLE
    }

    private static final long NOT_HELD = -1;

    /** These three belong to the {@link WaitQueue}. */
    State state = State.OUTSIDE;
    long arrival;
    long dueNanos;

    /** Lets a nested call ride out an outage. It is set before the waiter first joins its entry. */
    @Nullable OutageWait outageWait;

    private long endNanos;
    private long retries;
    /** The end of the last hold-back that did not count against the command timeout. */
    private long heldUntilNanos = NOT_HELD;

    Waiter(LeaseServices leases, WaitEnvironment environment, LockKey key, LockOptions options, boolean emptyWhenBusy) {
        super(leases, environment, key, options, emptyWhenBusy);
        this.endNanos = Nanos.addCapped(startNanos, options.waitAtMost().orElse(Nanos.MAX_DURATION));
    }

    /** A waiter goes ahead of those with a lower rank, because a larger limit of permits may fit where theirs fails. */
    int rank() {
        return sharing().kind() == SharingMode.Kind.PERMITS ? sharing().maxHolders() : 0;
    }

    /** Ends the call as unavailable, unless it may ride out the failure. Call this outside the key's monitor. */
    void onFailure(Throwable reason) {
        if (outageWait != null && reason instanceof StoreFailure failure) {
            outageWait.onFailure(failure);
        } else {
            signalUnavailable(reason);
        }
    }

    boolean isAwaiting() {
        return state == State.AWAITING;
    }

    /** An attempt is due by its own schedule. The last one ends the wait. */
    void attemptDue(long now) {
        countAttempt();
        if (now >= endNanos || retries >= options.maxRetries()) {
            endNanos = now;
        }
    }

    /** Uses up a retry, and returns when it is due. Only for a waiter that {@link #mayWait}. */
    long takeRetry(long now) {
        return Math.min(endNanos, Nanos.addCapped(now, Backoff.delay(environment.clock(), options, retries++)));
    }

    boolean hasRetried() {
        return retries > 0;
    }

    /** When the wait ends, even if retries are left. */
    long endNanos() {
        return endNanos;
    }

    /** Whether the waiter may go on waiting when an attempt is busy now. */
    boolean mayWait(long now) {
        return now < endNanos;
    }

    /** Whether an inconclusive answer is followed by another attempt, which needs half a command timeout. */
    boolean hasTimeToAskAgain(long now) {
        return now < endNanos + timeoutNanos() / 2;
    }

    /**
     * The wait grows by the first hold-back only. The command timeout starts after the first of each silence, so a
     * server that keeps changing cannot keep a call waiting.
     */
    void allowForHoldBack(long now, long untilNanos, long silentSinceNanos) {
        if (heldUntilNanos == NOT_HELD) {
            endNanos = Nanos.addCapped(endNanos, Duration.ofNanos(untilNanos - now));
        }
        if (heldUntilNanos < silentSinceNanos) {
            heldUntilNanos = untilNanos;
        }
    }

    /** The earliest moment from which the command timeout counts. */
    long timedFromNanos() {
        return Math.max(outageWait == null ? startNanos : outageWait.joinedNanos(), heldUntilNanos);
    }

    long timeoutNanos() {
        return options.commandTimeout().toNanos();
    }

    /** When the command timeout ends, if Redis has owed an answer since the given moment. */
    long timesOutNanos(long silentSinceNanos) {
        return Math.min(endNanos, Math.max(silentSinceNanos, timedFromNanos())) + timeoutNanos();
    }
}
