package io.redislock.reactor.internal.overload.heap;

/**
 * Forecasts how much of the heap is live data, so that new lock calls can be refused before memory runs out. It is for
 * concurrent garbage collectors with one generation.
 *
 * <p>The collector needs up to two cycles to show whether newly allocated data is live or garbage. A burst of lock
 * calls can exhaust the heap sooner. So this class predicts the result from recent cycles. For example, if a third of
 * the new data survived those cycles, it assumes that a third of the latest data is live too. After steep growth, the
 * forecast can be too high until the next cycle.
 *
 * <p>Each burst of lock calls gets a new instance. Not thread-safe.
 */
final class LiveHeapForecast {

    private static final double ALMOST_EXHAUSTED_RATIO = 0.9;
    /**
     * Controls how slowly the estimated survival rate follows new measurements; a larger value reacts more slowly. The
     * survival rate is the share of newly allocated bytes that survive a GC cycle.
     *
     * <p>After each cycle, the old estimate is averaged with the rate that the cycle measured. The old estimate counts
     * as if it had been measured on this fraction of the maximum heap. So with 0.125, a cycle counts as much as the
     * old estimate if the newly allocated bytes that it examined fill an eighth of the heap.
     */
    private static final double PREVIOUS_RATE_WEIGHT = 0.125;

    private final long maxHeap;
    private long survived;
    private double survivalRate = 0.5;
    private long growth;
    private long leftByLastCycle;
    private long backlogAtLastCycle;

    /** Starts a forecast, given the maximum heap and the heap's usage after the last GC cycle. */
    LiveHeapForecast(long maxHeap, long left) {
        this.maxHeap = maxHeap;
        this.survived = left;
    }

    /**
     * Updates the survival rate (the share of newly allocated data that survives a GC cycle) after a cycle has ended.
     *
     * @param usedAtStart the heap's usage when the cycle began
     * @param freed the bytes that the cycle has freed
     * @param left the heap's usage when the cycle ended
     * @param backlog the bytes occupied by lock calls that still wait for their result
     */
    void updateSurvivalRate(long usedAtStart, long freed, long left, long backlog) {
        long survivedNow = Math.min(left, usedAtStart - freed);
        growth = Math.max(0, survivedNow - survived);
        long died = usedAtStart - survivedNow;
        // Average the share of surviving data over several GC cycles, because one cycle may see too little new data to
        // be reliable.
        double previousSample = PREVIOUS_RATE_WEIGHT * maxHeap;
        survivalRate = (growth + survivalRate * previousSample) / (growth + died + previousSample);
        leftByLastCycle = left;
        backlogAtLastCycle = backlog;
        survived = survivedNow;
    }

    /**
     * Estimates how many bytes of the heap would survive a garbage collection. The result is zero until
     * {@link #updateSurvivalRate} has been called.
     *
     * @param used the heap's current usage in bytes
     * @param backlog the bytes occupied by the lock calls that are still waiting for their result
     */
    long estimateLiveBytes(long used, long backlog) {
        double live = Math.min(used, survived + survivalRate * (used - survived));
        return (long) Math.min(live, capOnEstimatedLiveBytes(used, backlog));
    }

    /**
     * Returns an upper limit for the forecast of live bytes, so that an exaggerated forecast does not make a healthy
     * heap look full. The limit is normally the heap's usage after the last GC cycle, including any garbage that
     * remained.
     */
    private double capOnEstimatedLiveBytes(long used, long backlog) {
        if (backlogAtLastCycle == 0) {
            return 0;
        }
        double factor = (double) backlog / backlogAtLastCycle;
        if (factor < 1) {
            return leftByLastCycle * factor;
        }
        // When the heap is over 90% full, ZGC could run out of memory in the next GC cycle, so underestimating the live
        // data is dangerous. In that case, allow for live data that was added since the last cycle. Assume that the
        // addition is proportional to the increase in unfinished lock calls since that cycle.
        return used > ALMOST_EXHAUSTED_RATIO * maxHeap ? leftByLastCycle + growth * (factor - 1) : leftByLastCycle;
    }
}
