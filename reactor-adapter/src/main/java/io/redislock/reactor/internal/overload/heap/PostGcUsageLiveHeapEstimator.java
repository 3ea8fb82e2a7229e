package io.redislock.reactor.internal.overload.heap;

/**
 * Estimates the live bytes from what has survived a cycle. The estimate is zero until this object has seen one end.
 *
 * <p>What a cycle has left still includes garbage, because a cycle frees nothing that was allocated while it ran. This
 * class sees only when cycles end, so it subtracts everything that was allocated since the previous cycle ended. For
 * example, cycle 5 leaves 900 MB, of which 400 MB were allocated since cycle 4 ended. The estimate is then 500 MB.
 */
final class PostGcUsageLiveHeapEstimator {

    private long cycleCount;
    private long used;
    private long backlogAtLastCycle;
    private long allocatedSinceLastCycle;

    private long maxEstimate;
    private long survivorsWithoutBacklog;

    PostGcUsageLiveHeapEstimator(long cycleCount, long left) {
        this.cycleCount = cycleCount;
        this.used = left;
    }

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
        // The backlog is certainly live, so add it at once. If the estimate rose only after a cycle, calls would be
        // admitted for too long and could exhaust the heap.
        return Math.max(0, Math.min(maxEstimate, survivorsWithoutBacklog + backlog));
    }

    private void accumulateAllocatedBytes(long usedNow) {
        allocatedSinceLastCycle += Math.max(0, usedNow - used);
        used = usedNow;
    }
}
