package io.redislock.reactor.internal.waiting;

import java.time.Duration;

/** A moment in this package is a number of nanoseconds on the scale of {@link WaitEnvironment#now}. */
final class Moments {

    static final long NEVER = Long.MAX_VALUE;
    /** Far beyond any wait, and still countable in nanoseconds. */
    static final Duration ENDLESS = Duration.ofDays(10_000);
    /** PTTL counts whole milliseconds, and a key is gone when they are over. */
    static final long PTTL_NANOS = Duration.ofMillis(1).toNanos();

    private Moments() {
    }

    static long after(long nanos, Duration duration) {
        return nanos + (duration.compareTo(ENDLESS) < 0 ? duration : ENDLESS).toNanos();
    }
}
