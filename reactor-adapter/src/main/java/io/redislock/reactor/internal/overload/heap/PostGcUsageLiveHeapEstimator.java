package io.redislock.reactor.internal.overload.heap;

/**
 * Estimates the live bytes in the heap from what has survived a garbage collection. It is for concurrent collectors
 * with one generation. Each burst of unfinished lock calls gets a new instance. Not thread-safe.
 *
 * <p>The heap's usage after a GC cycle still includes garbage, because a cycle frees nothing that was allocated while
 * it ran. This class sees only when cycles end, not when they start. So it subtracts everything that was allocated
 * since the previous cycle ended. For example, cycle 5 ends with 900 MB in use, of which 400 MB were allocated since
 * cycle 4 ended. The estimate is then 500 MB.
 */
final class PostGcUsageLiveHeapEstimator {

    private long cycleCount;
    private long used;
    private long backlogAtLastCycle;
    private long allocatedSinceLastCycle;

    /**
     * The upper bound of the estimate, which is the heap's usage after the last GC cycle. It is zero until a cycle has
     * ended since this estimator was created.
     */
    private long maxEstimate;
    private long survivorsWithoutBacklog;

    /**
     * Starts estimating the live data in the heap. Called when calls that wait for a lock or for Redis begin to pile
     * up.
     *
     * @param cycleCount the number of GC cycles so far
     * @param left the heap's usage after the last of those cycles
     */
    PostGcUsageLiveHeapEstimator(long cycleCount, long left) {
        this.cycleCount = cycleCount;
        this.used = left;
    }

    /**
     * Updates and returns the estimate of how many bytes in the heap are not garbage. The estimate is zero until this
     * estimator has seen a GC cycle end.
     *
     * @param left the bytes that were still in use after the last GC cycle
     * @param backlog the bytes that unfinished lock calls occupy now
     */
    long estimateLiveBytes(long cyclesNow, long left, long usedNow, long backlog) {
        if (cyclesNow != cycleCount) {
            accumulateAllocatedBytes(left);
            survivorsWithoutBacklog = left - allocatedSinceLastCycle - backlogAtLastCycle;
            maxEstimate = left;
            cycleCount = cyclesNow;
            backlogAtLastCycle = backlog;
            allocatedSinceLastCycle = 0;
        }
        accumulateAllocatedBytes(usedNow);
        // The library refuses new lock calls when this estimate exceeds 75% of the heap. The memory of unfinished calls
        // (backlog) is certainly live, so add it at once. If the estimate rose only after a GC cycle, calls would be
        // accepted for too long and could exhaust the heap.
        return Math.max(0, Math.min(maxEstimate, survivorsWithoutBacklog + backlog));
    }

    private void accumulateAllocatedBytes(long usedNow) {
        allocatedSinceLastCycle += Math.max(0, usedNow - used);
        used = usedNow;
    }
}
