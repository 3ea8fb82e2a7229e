package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.time.Durations;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One limit on waiting, shared by a series of acquisitions. The time starts to count when the first acquisition reaches
 * the engine, which owns the clock. A <i>step</i> is one request for one or more keys.
 */
public final class WaitBudget {

    /** A conflict takes this call's attempt, the other caller's release and a retry. The fourth is a margin. */
    private static final int ROUND_TRIPS_PER_CONFLICT = 4;
    /** A floor for the estimate of a step, which can be far too low if the previous step was for a single key. */
    private static final long MIN_STEP_NANOS = Duration.ofMillis(10).toNanos();

    /** Stands for "no limit", but still fits in a {@code long} of nanoseconds. */
    static final Duration ENDLESS_DURATION = Duration.ofDays(36_500);

    private final LockOptions options;
    private volatile @Nullable LongSupplier elapsedNanos;
    /** Counts from the start of the wait. Guarded by the monitor of the call's {@link MultiKeyAcquisition}. */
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

    /** The acquisition still makes one attempt if no time remains. */
    LockOptions optionsWithRemainingWait() {
        return elapsedNanos == null ? options : options.waitAtMost(remainingWait());
    }

    /**
     * Returns whether the remaining wait is long enough to resolve a conflict, in which two calls that request keys in
     * parallel each get some of them.
     */
    boolean beginStepAndCheckTimeForParallel() {
        LongSupplier elapsed = elapsedNanos;
        long now = elapsed == null ? 0 : elapsed.getAsLong();
        // The previous step serves as the estimate of one round trip.
        Duration lastStep = Duration.ofNanos(Math.max(MIN_STEP_NANOS, now - stepStartNanos));
        stepStartNanos = now;
        return remainingWait().compareTo(lastStep.multipliedBy(ROUND_TRIPS_PER_CONFLICT)) > 0;
    }

    Duration remainingWait() {
        LongSupplier elapsed = elapsedNanos;
        return elapsed == null ? Duration.ZERO
                : Durations.max(totalWait(options).minusNanos(elapsed.getAsLong()), Duration.ZERO);
    }

    public static Duration totalWait(LockOptions options) {
        return Durations.min(options.waitAtMost().orElse(ENDLESS_DURATION),
                Durations.min(Backoff.totalDelay(options), ENDLESS_DURATION));
    }

    public static LockOptions withEndlessWait(LockOptions options) {
        return options.waitAtMost(ENDLESS_DURATION).retry(Long.MAX_VALUE, options.retryDelay());
    }
}
