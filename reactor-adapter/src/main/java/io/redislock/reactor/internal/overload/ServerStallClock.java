package io.redislock.reactor.internal.overload;

import java.time.Duration;

/**
 * A clock that runs only while a server stalls, that is, while replies are due and the server sends none. Not
 * thread-safe.
 *
 * <p>High latency does not prove a stall, because its cause may be in this process: a busy event loop, garbage
 * collection or a cold JVM. So the thread that reads the replies checks at short intervals whether a reply has come,
 * and each check without a reply advances the clock. One check adds at most two check intervals, so a long delay of
 * that thread hardly counts against the server.
 */
final class ServerStallClock {

    static final Duration CHECK_INTERVAL = Duration.ofMillis(10);
    /** The shortest time without a reply that counts as a stall. Anything shorter may be an ordinary round trip. */
    private static final long MIN_STALL_NANOS = Duration.ofMillis(50).toNanos();

    private long earlierStallsNanos;
    private long silenceNanos;
    private long lastCheckNanos;

    /**
     * Returns the total time for which the server has stalled so far, that is, has sent nothing although replies were
     * due. This includes a stall that has not ended yet.
     */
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

    /**
     * Restarts the measurement of how long the server has sent no reply. If the silence so far was long enough to count
     * as a stall (50 ms), it is added to the total time of stalls. Called when the server replies, and when the
     * periodic checks for replies begin.
     */
    void endCurrentStall(long now) {
        earlierStallsNanos = totalStallNanos();
        silenceNanos = 0;
        lastCheckNanos = now;
    }
}
