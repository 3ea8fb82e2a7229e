package io.redislock.reactor.internal.overload;

/**
 * Forecasts the live data during one backlog, under a collector that has one generation and runs beside the
 * application. All sizes are in bytes. Not thread-safe.
 *
 * <p>{@link Survivors} counts what callers retain only when a second cycle has confirmed it, and a burst can exhaust
 * the heap sooner. So this class assumes that the data which no cycle has examined yet resembles the data that the last
 * cycle was the first to examine: if a third of that survived, a third of this counts as live. A cycle that follows
 * right on another examines little that is new, so the previous rate is averaged in. Before the first cycle, that is
 * a half. If the live data has just grown steeply, the forecast is therefore too high until the next cycle.
 *
 * <p>The forecast may exceed what the last cycle left, because ZGC can run out of memory in the very next one. It does
 * so only while the heap is almost exhausted, and only as far as the growth that the cycle found has continued with the
 * backlog. So a steady heap that cycles leave below the limit never reaches it.
 */
final class Forecast {

    private static final double ALMOST_EXHAUSTED = 0.9;
    /** The previous rate counts like a sample of this share of the heap. */
    private static final double PREVIOUS_SAMPLE = 0.125;

    private final long heap;
    private long survived;
    private double survivalRate = 0.5;
    private long growth;
    private long leftByLastCycle;
    private long backlogAtLastCycle;

    /** Takes the maximum heap, and what the last cycle left. */
    Forecast(long heap, long left) {
        this.heap = heap;
        this.survived = left;
    }

    /** @param found the heap's usage when the cycle began */
    void cycleEnded(long found, long freed, long left, long backlog) {
        long survivedNow = Math.min(left, found - freed);
        growth = Math.max(0, survivedNow - survived);
        long died = found - survivedNow;
        double previousSample = PREVIOUS_SAMPLE * heap;
        survivalRate = (growth + survivalRate * previousSample) / (growth + died + previousSample);
        leftByLastCycle = left;
        backlogAtLastCycle = backlog;
        survived = survivedNow;
    }

    /** Zero until {@link #cycleEnded} has been called. */
    long estimate(long used, long backlog) {
        double live = Math.min(used, survived + survivalRate * (used - survived));
        return (long) Math.min(live, ceiling(used, backlog));
    }

    private double ceiling(long used, long backlog) {
        if (backlogAtLastCycle == 0) {
            return 0;
        }
        double factor = (double) backlog / backlogAtLastCycle;
        if (factor < 1) {
            return leftByLastCycle * factor;
        }
        return used > ALMOST_EXHAUSTED * heap ? leftByLastCycle + growth * (factor - 1) : leftByLastCycle;
    }
}
