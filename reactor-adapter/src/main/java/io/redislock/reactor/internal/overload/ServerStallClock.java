package io.redislock.reactor.internal.overload;

import java.time.Duration;

/**
 * A clock that runs only while a server stalls. Not thread-safe.
 *
 * <p>High latency does not prove a stall, because its cause may be in this process: a busy event loop, garbage
 * collection or a cold JVM. So the thread that reads the replies checks at short intervals whether one has come, and
 * each check without a reply advances the clock. One check adds at most two intervals, so a long delay of that thread
 * hardly counts against the server.
 */
final class ServerStallClock {

    static final Duration CHECK_INTERVAL = Duration.ofMillis(10);
    /** A shorter silence may be an ordinary round trip. */
    private static final long MIN_STALL_NANOS = Duration.ofMillis(50).toNanos();

    private long earlierStallsNanos;
    private long silenceNanos;
    private long lastCheckNanos;

    long totalStallNanos() {
        return earlierStallsNanos + currentStallNanos();
    }

    long currentStallNanos() {
        return silenceNanos < MIN_STALL_NANOS ? 0 : silenceNanos;
    }

    void onCheckWithoutReply(long now) {
        silenceNanos += Math.min(now - lastCheckNanos, 2 * CHECK_INTERVAL.toNanos());
        lastCheckNanos = now;
    }

    /** Called when the server replies, and when the periodic checks begin. */
    void endCurrentStall(long now) {
        earlierStallsNanos = totalStallNanos();
        silenceNanos = 0;
        lastCheckNanos = now;
    }
}
