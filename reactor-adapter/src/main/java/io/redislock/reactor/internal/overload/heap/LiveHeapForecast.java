package io.redislock.reactor.internal.overload.heap;

/**
 * Forecasts how much of the heap is live data.
 *
 * <p>The collector needs up to two cycles to show whether new data is live, and a backlog can exhaust the heap sooner.
 * So this class predicts the result from the <i>survival rate</i>: if a third of the new data survived recent cycles,
 * it assumes that a third of the latest data is live too. After steep growth, the forecast can be too high until the
 * next cycle.
 */
final class LiveHeapForecast {

    private static final double ALMOST_EXHAUSTED_RATIO = 0.9;
    /**
     * The survival rate is averaged over cycles, because one may see too little new data to be reliable. The previous
     * rate counts as if it had been measured on this fraction of the maximum heap, so a larger value reacts more
     * slowly.
     */
    private static final double PREVIOUS_RATE_WEIGHT = 0.125;

    private final long maxHeap;
    private long survived;
    private double survivalRate = 0.5;
    private long growth;
    private long leftByLastCycle;
    private long backlogAtLastCycle;

    LiveHeapForecast(long maxHeap, long left) {
        this.maxHeap = maxHeap;
        this.survived = left;
    }

    void updateSurvivalRate(long usedAtStart, long freed, long left, long backlog) {
        long survivedNow = Math.min(left, usedAtStart - freed);
        growth = Math.max(0, survivedNow - survived);
        long died = usedAtStart - survivedNow;
        double previousSample = PREVIOUS_RATE_WEIGHT * maxHeap;
        survivalRate = (growth + survivalRate * previousSample) / (growth + died + previousSample);
        leftByLastCycle = left;
        backlogAtLastCycle = backlog;
        survived = survivedNow;
    }

    /** Returns zero until {@link #updateSurvivalRate} has been called. */
    long estimateLiveBytes(long used, long backlog) {
        double live = Math.min(used, survived + survivalRate * (used - survived));
        return (long) Math.min(live, capOnEstimatedLiveBytes(used, backlog));
    }

    /** Keeps an exaggerated forecast from making a healthy heap look full. */
    private double capOnEstimatedLiveBytes(long used, long backlog) {
        if (backlogAtLastCycle == 0) {
            return 0;
        }
        double factor = (double) backlog / backlogAtLastCycle;
        if (factor < 1) {
            // Calls that have ended since the last cycle no longer keep their data alive, so the cap falls with them.
            return leftByLastCycle * factor;
        }
        // In an almost exhausted heap, ZGC could run out of memory in the next cycle, so an underestimate is dangerous.
        // Allow for live data that was added since the last cycle, in proportion to the backlog's growth.
        return used > ALMOST_EXHAUSTED_RATIO * maxHeap ? leftByLastCycle + growth * (factor - 1) : leftByLastCycle;
    }
}
