package io.redislock.reactor.internal.overload;

import java.time.Duration;

/**
 * A clock that runs only while a server keeps this process waiting. Latency cannot tell that: it also grows with a busy
 * event loop, the collector or a cold JVM. So the thread that reads the answers checks at short intervals whether one
 * has come, and the time by which it is late for a check is not held against the server. Not thread-safe.
 */
final class Stalls {

    static final Duration CHECK_INTERVAL = Duration.ofMillis(10);
    /** A shorter silence is an ordinary round trip. */
    private static final long SHORTEST_NANOS = Duration.ofMillis(50).toNanos();

    private long endedNanos;
    private long silenceNanos;
    private long seenNanos;

    /** The length of all stalls so far. */
    long totalNanos() {
        return endedNanos + presentNanos();
    }

    long presentNanos() {
        return silenceNanos < SHORTEST_NANOS ? 0 : silenceNanos;
    }

    void checked(long now) {
        silenceNanos += Math.min(now - seenNanos, 2 * CHECK_INTERVAL.toNanos());
        seenNanos = now;
    }

    /** The server has answered, or the checks begin. */
    void restart(long now) {
        endedNanos = totalNanos();
        silenceNanos = 0;
        seenNanos = now;
    }
}
