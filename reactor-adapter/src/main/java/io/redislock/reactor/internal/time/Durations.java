package io.redislock.reactor.internal.time;

import java.time.Duration;

/** What {@code Math.min} and {@code Math.max} are for numbers. */
public final class Durations {

    private Durations() {
    }

    public static Duration min(Duration one, Duration other) {
        return one.compareTo(other) <= 0 ? one : other;
    }

    public static Duration max(Duration one, Duration other) {
        return one.compareTo(other) >= 0 ? one : other;
    }
}
