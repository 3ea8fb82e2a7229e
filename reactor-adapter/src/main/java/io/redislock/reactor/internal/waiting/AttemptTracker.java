package io.redislock.reactor.internal.waiting;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the one outstanding attempt for a key (rule 2), and finds the waiters that have waited too long for a reply
 * from Redis (rule 6). Not thread-safe.
 *
 * <p>An attempt starts in the state {@code IN_FLIGHT}, and then has one of these outcomes:
 * <ul>
 * <li>Redis replies with a usable lease or "busy". The state returns to {@code IDLE}.
 * <li>The command fails, or no waiter can use the lease, for example because it has already expired. The state becomes
 *     {@code MUST_REPEAT}.
 * <li>The command times out, but may still run. The state is {@code TIMED_OUT} until a late reply arrives, which counts
 *     like any other. If a reply can no longer arrive, the state becomes {@code MUST_REPEAT}.
 * </ul>
 */
final class AttemptTracker {

    private enum State {
        IDLE,
        /** The attempt has been sent, or waits for the {@code InFlightLimiter}. */
        IN_FLIGHT,
        /** No new attempt is sent in this state, because it would only queue up behind the unanswered one. */
        TIMED_OUT,
        MUST_REPEAT
    }

    /**
     * A waiter may time out early by up to 1/100 of its command timeout. One scan can then handle all timeouts that are
     * close together, without making any of them late.
     */
    private static final int TIMEOUT_TOLERANCE_DIVISOR = 100;

    private State state = State.IDLE;
    private @Nullable Attempt attempt;
    /**
     * When this process began to wait for a reply. A waiter's command timeout normally counts from this moment, or from
     * the call's start if that is later. Meaningless in the state {@code IDLE}.
     */
    private long silentSinceNanos;
    private long nextTimeoutCheckNanos = Nanos.NEVER;
    private long repeatAtNanos;
    private long lastReplyNanos;

    boolean mustRepeatAttempt() {
        return state == State.MUST_REPEAT;
    }

    /** Returns the attempt that still awaits its reply, even if it has timed out. */
    @Nullable Attempt currentAttempt() {
        return attempt;
    }

    long repeatAtNanos() {
        return repeatAtNanos;
    }

    Attempt beginAttempt(LockEntry entry, Waiter first, WaitQueue waiters, long now) {
        if (state == State.IDLE) {
            silentSinceNanos = now;
            nextTimeoutCheckNanos = Math.min(nextTimeoutCheckNanos, now + waiters.shortestTimeoutNanos());
        }
        long remainingNanos = Math.max(Nanos.PTTL_RESOLUTION_NANOS, first.timesOutNanos(silentSinceNanos) - now);
        state = State.IN_FLIGHT;
        attempt = new Attempt(entry, first, waiters.servedWith(first), Duration.ofNanos(remainingNanos), now);
        return attempt;
    }

    void onReply(long now) {
        lastReplyNanos = now;
        state = State.IDLE;
        attempt = null;
    }

    void onCommandTimedOut() {
        state = State.TIMED_OUT;
    }

    /** The waiters' command timeouts keep running. If every repetition restarted them, a waiter could retry forever. */
    void repeatWithinTimeouts(long now, long atNanos) {
        silentSinceNanos = timeoutStartNanos(now);
        state = State.MUST_REPEAT;
        attempt = null;
        nextTimeoutCheckNanos = now;
        repeatAtNanos = atNanos;
    }

    /** Gives a waiter back the time that it loses to a hold-back. Any other repetition follows at the next tick. */
    void allowForHoldBack(Waiter waiter, long now) {
        if (state == State.MUST_REPEAT && repeatAtNanos > now + 1) {
            waiter.allowForHoldBack(now, repeatAtNanos, silentSinceNanos);
        }
    }

    /** Handles an error other than a timeout. */
    void onAttemptFailed(long now, long againAtNanos) {
        // An error counts as a reply, so the silence starts again. The next check for timeouts may now come too early,
        // but then it just schedules another check.
        silentSinceNanos = now;
        state = State.MUST_REPEAT;
        attempt = null;
        repeatAtNanos = againAtNanos;
    }

    /**
     * The command timeouts should detect a slow Redis, not a busy process. So their start is postponed by any time that
     * the attempt spent queued in this process while Redis was replying promptly.
     */
    private long timeoutStartNanos(long now) {
        return attempt == null ? silentSinceNanos : silentSinceNanos + attempt.localDelayNanos(now);
    }

    void includeInNextTimeoutCheck(Waiter waiter, long now) {
        nextTimeoutCheckNanos = Math.min(nextTimeoutCheckNanos, waiter.timesOutNanos(now));
    }

    /**
     * Returns when {@link #collectTimedOutWaiters} must run next. Call this after all other updates to this tracker and
     * to the waiters, because the result depends on both.
     */
    long computeNextTimeoutCheckNanos(WaitQueue waiters) {
        if (state == State.IDLE) {
            nextTimeoutCheckNanos = Nanos.NEVER;
        }
        return waiters.size() == 1 && isAttemptInFlightFor(waiters.first()) ? Nanos.NEVER : nextTimeoutCheckNanos;
    }

    List<Waiter> collectTimedOutWaiters(WaitQueue waiters, long now) {
        if (state == State.IDLE || now < nextTimeoutCheckNanos) {
            return List.of();
        }
        List<Waiter> timedOut = new ArrayList<>();
        long sinceNanos = timeoutStartNanos(now);
        nextTimeoutCheckNanos = Nanos.NEVER;
        for (Waiter waiter : waiters.all()) {
            long limitNanos = waiter.timesOutNanos(sinceNanos);
            if (now >= limitNanos - waiter.timeoutNanos() / TIMEOUT_TOLERANCE_DIVISOR
                    && !isAttemptInFlightFor(waiter)) {
                timedOut.add(waiter);
            } else {
                nextTimeoutCheckNanos = Math.min(nextTimeoutCheckNanos,
                        Math.max(limitNanos, now + 1 + waiter.timeoutNanos() / TIMEOUT_TOLERANCE_DIVISOR));
            }
        }
        return timedOut;
    }

    /** Returns whether a waiter timed out only because Redis's replies to the waiters ahead of it used up its time. */
    boolean hasTimedOutBehindOthers(Waiter timedOut) {
        return state == State.IN_FLIGHT && !timedOut.hasTimeToAskAgain(lastReplyNanos);
    }

    /**
     * An attempt in flight times out by itself, with its waiter's command timeout, so that waiter needs no check here.
     */
    private boolean isAttemptInFlightFor(@Nullable Waiter waiter) {
        return state == State.IN_FLIGHT && attempt != null && attempt.waiter == waiter;
    }

    boolean mayHaveAcquiredFor(Waiter waiter) {
        return attempt != null && (attempt.waiter == waiter || waiter.isAwaiting());
    }
}
