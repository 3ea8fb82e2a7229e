package io.redislock.reactor.internal.waiting;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the attempt (the Redis command that tries to acquire a lock) for one key. It ensures that at most one attempt
 * is outstanding, however many calls wait for the key. It also finds the calls that have waited too long for a reply
 * from Redis. Not thread-safe.
 *
 * <p>An attempt starts in the state {@code IN_FLIGHT}, and then has one of these outcomes:
 * <ul>
 * <li>Redis grants the lock or replies "busy". The state returns to {@code IDLE}.
 * <li>The command fails, or no call can use the granted lock, for example because it has already expired. The waiting
 *     calls need a new attempt, so the state becomes {@code MUST_REPEAT}.
 * <li>The command times out, but may still run. The state is {@code TIMED_OUT} until a late reply arrives, which counts
 *     like any other. If a reply can no longer arrive, the state becomes {@code MUST_REPEAT}.
 * </ul>
 */
final class SingleAttemptPerKeyTracker {

    private enum State {
        IDLE,
        /**
         * A command to acquire the key has been sent, or is queued in this process because too many commands are
         * unanswered. The command was created for one of the waiting callers, and uses that caller's command timeout.
         */
        IN_FLIGHT,
        /**
         * The attempt's command has timed out, but may still run in Redis. No new attempt is sent in this state,
         * because it would only queue up behind the unanswered command.
         */
        TIMED_OUT,
        /** The last attempt brought neither a usable lock nor the reply "busy", so another attempt must follow. */
        MUST_REPEAT
    }

    /**
     * Lets a waiting call time out early by up to 1/100 of its command timeout. One scan of the waiting calls can then
     * handle all timeouts that are close together, without making any of them late.
     */
    private static final int TIMEOUT_TOLERANCE_DIVISOR = 100;

    private State state = State.IDLE;
    private @Nullable Attempt attempt;
    /**
     * The moment at which this process began to wait for Redis to reply to an attempt to acquire the key. A call's
     * command timeout normally counts from this moment, or from the call's start if that is later. Meaningless in the
     * state IDLE.
     */
    private long silentSinceNanos;
    /** The time of the next check for waiters that have timed out, normally the end of the earliest timeout. */
    private long nextTimeoutCheckNanos = Nanos.NEVER;
    private long repeatAtNanos;
    private long lastReplyNanos;

    boolean mustRepeatAttempt() {
        return state == State.MUST_REPEAT;
    }

    /**
     * Returns the attempt to acquire the key that still awaits its reply, even if it has timed out, or {@code null}.
     */
    @Nullable Attempt currentAttempt() {
        return attempt;
    }

    /** Returns when to try again after an inconclusive attempt to acquire the key, such as one that timed out. */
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

    /**
     * Records that the attempt to acquire the key must be repeated at {@code atNanos}. For example, its command timed
     * out, or the granted lock had expired before the reply arrived.
     *
     * <p>Each call that waits for the key fails if it gets no usable reply within its command timeout. Those timeouts
     * keep running. If every repetition restarted them, a call could retry forever.
     */
    void scheduleRepeatWithoutRestartingTimeouts(long now, long atNanos) {
        silentSinceNanos = timeoutStartExcludingLocalDelayNanos(now);
        state = State.MUST_REPEAT;
        attempt = null;
        nextTimeoutCheckNanos = now;
        repeatAtNanos = atNanos;
    }

    /**
     * Records that the command to acquire the key has failed with an error other than a timeout. The command must be
     * repeated at {@code againAtNanos}.
     */
    void onAttemptFailed(long now, long againAtNanos) {
        // All calls that wait for this key depend on one acquire command at a time, and they time out if Redis stays
        // silent for too long. That command has just failed with an error, which counts as a reply, so measure the
        // silence from now. The next check for timeouts may now come too early, but then it just schedules another
        // check.
        silentSinceNanos = now;
        state = State.MUST_REPEAT;
        attempt = null;
        repeatAtNanos = againAtNanos;
    }

    /**
     * Returns the time from which the command timeouts of the waiting calls are measured. The timeouts should detect a
     * slow Redis, not a busy process. So their start is postponed by any time that the acquire command spent queued in
     * this process while Redis was replying promptly.
     */
    private long timeoutStartExcludingLocalDelayNanos(long now) {
        return silentSinceNanos + (attempt == null ? 0 : attempt.localDelayNanos(now));
    }

    void includeInNextTimeoutCheck(Waiter waiter, long now) {
        nextTimeoutCheckNanos = Math.min(nextTimeoutCheckNanos, waiter.timesOutNanos(now));
    }

    /**
     * Returns the time at which {@link #collectTimedOutWaiters} must run next. Call this after all other updates to
     * this tracker and to the waiters, because the result depends on both.
     */
    long computeNextTimeoutCheckNanos(WaitQueue waiters) {
        if (state == State.IDLE) {
            nextTimeoutCheckNanos = Nanos.NEVER;
        }
        return waiters.size() == 1 && isAttemptInFlightFor(waiters.first()) ? Nanos.NEVER : nextTimeoutCheckNanos;
    }

    /** Returns the waiters whose command timeout has expired, or is about to expire, without a reply from Redis. */
    List<Waiter> collectTimedOutWaiters(WaitQueue waiters, long now) {
        if (state == State.IDLE || now < nextTimeoutCheckNanos) {
            return List.of();
        }
        List<Waiter> timedOut = new ArrayList<>();
        long sinceNanos = timeoutStartExcludingLocalDelayNanos(now);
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

    /**
     * Returns whether a waiter timed out only because the waiters ahead of it used up its time. Redis kept replying to
     * them, so this waiter is told "the key is busy" instead of "Redis is unavailable".
     */
    boolean hasTimedOutBehindOthers(Waiter timedOut) {
        return state == State.IN_FLIGHT && !timedOut.hasTimeToAskAgain(lastReplyNanos);
    }

    /**
     * Returns whether a command to acquire the key is in flight on behalf of this waiting caller. If Redis does not
     * reply, that command times out by itself, so this class need not check the caller's timeout.
     */
    private boolean isAttemptInFlightFor(@Nullable Waiter waiter) {
        return state == State.IN_FLIGHT && attempt != null && attempt.waiter == waiter;
    }

    /** Returns whether there is an outstanding attempt that may have acquired the lock for the given waiter. */
    boolean mayHaveAcquiredFor(Waiter waiter) {
        return attempt != null && (attempt.waiter == waiter || waiter.isAwaiting());
    }
}
