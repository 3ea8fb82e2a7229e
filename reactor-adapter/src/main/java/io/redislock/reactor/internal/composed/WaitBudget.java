package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** One wait for a series of acquisitions. It begins with the first, because only the engine has the clock. */
final class WaitBudget {

    /** To ask, for a rival to give a key back, and to ask again; and one more, because round trips vary. */
    private static final int STEPS_OF_A_WAIT = 4;
    /** Near the server, the work for many keys takes longer than the round trip that one key has shown. */
    private static final long SHORTEST_STEP_NANOS = Duration.ofMillis(10).toNanos();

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
        Duration retries = durationOfRetries();
        Duration whole = options.waitAtMost().filter(wait -> wait.compareTo(retries) < 0).orElse(retries);
        Duration left = spent == null ? Duration.ZERO : whole.minusNanos(spent.getAsLong());
        return left.isNegative() ? Duration.ZERO : left;
    }

    /** Without jitter. Counted in doubles, which saturate when they are cast. */
    private Duration durationOfRetries() {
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
