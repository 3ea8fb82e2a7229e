package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** One wait for a series of acquisitions. It begins with the first, because only the engine has the clock. */
public final class WaitBudget {

    /** Round trips that a conflict costs: our attempt, the rival's release, our retry, and one to spare. */
    private static final int STEPS_OF_A_WAIT = 4;
    /** Near the server, the work for many keys takes longer than the round trip that one key has shown. */
    private static final long SHORTEST_STEP_NANOS = Duration.ofMillis(10).toNanos();

    /** A limit that is never reached, and still countable in nanoseconds. */
    static final Duration CENTURY = Duration.ofDays(36_500);

    private final LockOptions options;
    private volatile @Nullable LongSupplier spentNanos;
    /** Guarded by the caller. */
    private long stepBeganNanos;

    WaitBudget(LockOptions options) {
        this.options = options;
    }

    void begin(LeaseClock clock) {
        if (spentNanos == null) {
            long startNanos = clock.nanoTime();
            spentNanos = () -> clock.nanoTime() - startNanos;
        }
    }

    /** The options of the next acquisition, which gets one attempt even when nothing is left. */
    LockOptions remaining() {
        return spentNanos == null ? options : options.waitAtMost(left());
    }

    /** Begins a step, and tells whether a wait could follow it if round trips take as long as the last step did. */
    boolean nextStepLeavesTimeToWait() {
        LongSupplier spent = spentNanos;
        long now = spent == null ? 0 : spent.getAsLong();
        Duration lastStep = Duration.ofNanos(Math.max(SHORTEST_STEP_NANOS, now - stepBeganNanos));
        stepBeganNanos = now;
        return left().compareTo(lastStep.multipliedBy(STEPS_OF_A_WAIT)) > 0;
    }

    /** Zero without a clock. */
    Duration left() {
        LongSupplier spent = spentNanos;
        Duration left = spent == null ? Duration.ZERO : whole(options).minusNanos(spent.getAsLong());
        return left.isNegative() ? Duration.ZERO : left;
    }

    /** How long a call with these options waits, by its limit or by its retries. */
    public static Duration whole(LockOptions options) {
        return Collections.min(List.of(options.waitAtMost().orElse(CENTURY), durationOfRetries(options), CENTURY));
    }

    /** These options, for a wait that only a cancel ends. */
    public static LockOptions endless(LockOptions options) {
        return options.waitAtMost(CENTURY).retry(Long.MAX_VALUE, options.retryDelay());
    }

    /** Without jitter. Counted in doubles, which saturate when they are cast. */
    private static Duration durationOfRetries(LockOptions options) {
        double delay = options.retryDelay().toNanos();
        double longest = Math.max(delay, options.maxRetryDelay().toNanos());
        double sum = 0;
        long retries = options.maxRetries();
        while (retries > 0 && delay < longest) {
            sum += delay;
            delay *= 2;
            retries--;
        }
        return Duration.ofNanos((long) (sum + retries * longest));
    }
}
