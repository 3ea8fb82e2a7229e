package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One limit on waiting, shared by a series of lock acquisitions. Each acquisition may wait only for the time that is
 * left.
 *
 * <p>The time starts to count when the first acquisition reaches the library's lock implementation, which owns the
 * clock and passes it to {@link #startClock}.
 */
public final class WaitBudget {

    /**
     * The number of round trips to allow for a conflict with another caller over a key: this call's attempt, the other
     * caller's release, this call's retry, and one to spare.
     */
    private static final int ROUND_TRIPS_PER_CONFLICT = 4;
    /**
     * The lowest estimate of how long a request for several keys takes. The estimate is normally the duration of the
     * previous request, which can be far too low if that request was for a single key.
     */
    private static final long MIN_STEP_NANOS = Duration.ofMillis(10).toNanos();

    /** A duration of a hundred years, which stands for "no limit" but still fits in a {@code long} of nanoseconds. */
    static final Duration ENDLESS_DURATION = Duration.ofDays(36_500);

    private final LockOptions options;
    private volatile @Nullable LongSupplier elapsedNanos;
    /**
     * When the call last began to request keys, measured from the start of its wait. Guarded by the monitor of the
     * call's {@link MultiKeyAcquisition}.
     */
    private long stepStartNanos;

    WaitBudget(LockOptions options) {
        this.options = options;
    }

    void startClock(LeaseClock clock) {
        if (elapsedNanos == null) {
            long startNanos = clock.nanoTime();
            elapsedNanos = () -> clock.nanoTime() - startNanos;
        }
    }

    /**
     * Returns the options for the next acquisition, with the wait limited to the remaining time. The acquisition still
     * makes one attempt if no time remains.
     */
    LockOptions optionsWithRemainingWait() {
        return elapsedNanos == null ? options : options.waitAtMost(remainingWait());
    }

    /**
     * Starts timing the next request, and returns whether the caller has enough time left to request several keys in
     * parallel.
     *
     * <p>With parallel requests, two competing calls may each get some of the keys, which takes a few round trips to
     * resolve. The result is true only if those round trips fit into the caller's remaining time for waiting.
     */
    boolean beginStepAndCheckTimeForParallel() {
        LongSupplier elapsed = elapsedNanos;
        long now = elapsed == null ? 0 : elapsed.getAsLong();
        // Use the duration of the previous request as the estimate for one round trip.
        Duration lastStep = Duration.ofNanos(Math.max(MIN_STEP_NANOS, now - stepStartNanos));
        stepStartNanos = now;
        return remainingWait().compareTo(lastStep.multipliedBy(ROUND_TRIPS_PER_CONFLICT)) > 0;
    }

    /** Returns the waiting time that remains, or zero if the clock has not been started. */
    Duration remainingWait() {
        LongSupplier elapsed = elapsedNanos;
        Duration left = elapsed == null ? Duration.ZERO : totalWait(options).minusNanos(elapsed.getAsLong());
        return left.isNegative() ? Duration.ZERO : left;
    }

    /**
     * Returns how long a call with the given options waits in total: its {@code waitAtMost} limit or the sum of its
     * retry delays, whichever is shorter.
     */
    public static Duration totalWait(LockOptions options) {
        return Collections.min(List.of(options.waitAtMost().orElse(ENDLESS_DURATION), totalRetryDelay(options),
                ENDLESS_DURATION));
    }

    /**
     * Copies the options and removes their limits on waiting, so that a call waits for the lock until it is cancelled.
     */
    public static LockOptions withEndlessWait(LockOptions options) {
        return options.waitAtMost(ENDLESS_DURATION).retry(Long.MAX_VALUE, options.retryDelay());
    }

    /**
     * Returns the sum of all retry delays that the options allow, ignoring jitter. The sum is computed as a
     * {@code double}, because casting that to {@code long} saturates instead of overflowing.
     */
    private static Duration totalRetryDelay(LockOptions options) {
        double delay = options.retryDelay().toNanos();
        double maxDelay = Math.max(delay, options.maxRetryDelay().toNanos());
        double sum = 0;
        long retries = options.maxRetries();
        while (retries > 0 && delay < maxDelay) {
            sum += delay;
            delay *= 2;
            retries--;
        }
        return Duration.ofNanos((long) (sum + retries * maxDelay));
    }
}
