package io.redislock.reactor.internal.overload;

import java.time.Duration;

/**
 * How many acquisitions may be in flight: as many as the server answers within two round trips and a short delay. So
 * a distant server gets a large window, and a slow one a small window. Not thread-safe.
 */
final class WindowSize {

    static final int INITIAL = 512;
    /** About what Redis reads from one client between the commands of others: 16 KB. */
    static final int SMALLEST = 64;
    static final int LARGEST = 16_384;
    private static final double LARGEST_STEP = 4;
    /** What a full window may add to the latency of renewals and releases. */
    private static final long DELAY_NANOS = Duration.ofMillis(80).toNanos();
    private static final long REVIEW_NANOS = Duration.ofSeconds(1).toNanos();

    private final int largest;
    private int limit;
    private long roundTripNanos = Long.MAX_VALUE;
    private long latestNanos;
    private long previousNanos;
    private int peak;
    private long reviewedNanos;

    WindowSize(int largest, long now) {
        this.largest = Math.max(1, Math.min(LARGEST, largest));
        resize(INITIAL);
        this.reviewedNanos = now;
    }

    int largest() {
        return largest;
    }

    private void resize(double wanted) {
        limit = (int) Math.min(largest, Math.max(SMALLEST, wanted));
    }

    int limit() {
        return limit;
    }

    /** The latency of a full window. The lesser of two samples, so that a single pause is not taken for overload. */
    long latencyNanos() {
        return Math.min(latestNanos, previousNanos);
    }

    /** A command is sent. A window that is no longer used up shrinks, or a stall would fill all of it. */
    void sent(int inFlight, long now) {
        peak = Math.max(peak, inFlight);
        if (now - reviewedNanos > REVIEW_NANOS) {
            if (peak < limit / 2) {
                resize(Math.max(INITIAL, 2 * peak));
                latestNanos = 0;
            }
            reviewedNanos = now;
            peak = 0;
        }
    }

    /** @param filled whether this command had filled the window, so that its latency is that of the present limit */
    void answered(long latencyNanos, boolean filled, long timeoutNanos) {
        // The estimate is a minimum, so it could never rise. The smallest window queues almost nothing, and resets it.
        roundTripNanos = filled && limit <= SMALLEST ? latencyNanos : Math.min(roundTripNanos, latencyNanos);
        if (filled) {
            previousNanos = latestNanos;
            latestNanos = latencyNanos;
            // Never less than a round trip, which no smaller window would shorten.
            long spare = Math.max(timeoutNanos / 2 - roundTripNanos, Math.max(0, timeoutNanos - roundTripNanos) / 4);
            double target = roundTripNanos + Math.min(spare, roundTripNanos + Math.min(DELAY_NANOS, timeoutNanos / 8));
            double step = Math.max(1 / LARGEST_STEP, Math.min(LARGEST_STEP, target / Math.max(1, latencyNanos)));
            resize(limit * step);
        }
    }
}
