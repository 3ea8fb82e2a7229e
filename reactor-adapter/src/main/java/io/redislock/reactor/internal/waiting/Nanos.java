package io.redislock.reactor.internal.waiting;

import java.time.Duration;

/** In this package, a point in time is a number of nanoseconds on the scale of {@link WaitEnvironment#nowNanos}. */
final class Nanos {

    static final long NEVER = Long.MAX_VALUE;
    /** This cap is far longer than any wait, yet short enough not to overflow in nanoseconds. */
    static final Duration MAX_DURATION = Duration.ofDays(10_000);
    /** A key can outlive the time that {@code PTTL} reports by up to this much. */
    static final long PTTL_RESOLUTION_NANOS = Duration.ofMillis(1).toNanos();

    private Nanos() {
    }

    static long addCapped(long nanos, Duration duration) {
        return nanos + (duration.compareTo(MAX_DURATION) < 0 ? duration : MAX_DURATION).toNanos();
    }
}
