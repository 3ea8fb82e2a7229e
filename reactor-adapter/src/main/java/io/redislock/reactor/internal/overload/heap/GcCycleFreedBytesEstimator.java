package io.redislock.reactor.internal.overload.heap;

/**
 * Estimates how many bytes one cycle of a concurrent garbage collector frees, which the JVM does not report. Not
 * thread-safe.
 *
 * <p>Freed memory normally shows as a decrease in the heap's usage between two readings. But when the heap is
 * exhausted, new lock calls take up the freed memory at once, and no decrease shows. So this class also estimates what
 * those calls have allocated. It measures the allocation per call until the usage peaks, and assumes the same for later
 * calls.
 *
 * <p>For example, the usage rises by 10 MB while 1,000 calls pile up. Another 500 calls pile up, which should add 5 MB,
 * but the usage stays the same. The collector must then have freed 5 MB.
 */
final class GcCycleFreedBytesEstimator {

    private record HeapAndBacklogReading(long used, long backlog) {
    }

    private final HeapAndBacklogReading first;
    private HeapAndBacklogReading peak;
    private HeapAndBacklogReading last;
    private long totalDecrease;

    /**
     * Starts the estimate for one garbage collection cycle, with a first reading of the heap's usage. Memory that was
     * freed before this reading is not counted.
     *
     * @param used the heap's current usage in bytes
     * @param backlog the bytes occupied by the lock calls that are still waiting for their result
     */
    GcCycleFreedBytesEstimator(long used, long backlog) {
        first = new HeapAndBacklogReading(used, backlog);
        peak = first;
        last = first;
    }

    void onHeapReading(long used, long backlog) {
        totalDecrease += Math.max(0, last.used() - used);
        last = new HeapAndBacklogReading(used, backlog);
        if (used > peak.used()) {
            peak = last;
        }
    }

    long freedBytes() {
        long joinedBeforePeak = peak.backlog() - first.backlog();
        if (joinedBeforePeak <= 0) {
            return totalDecrease;
        }
        double allocationPerBacklogByte = (double) (peak.used() - first.used()) / joinedBeforePeak;
        long allocatedSincePeak = (long) (allocationPerBacklogByte * (last.backlog() - peak.backlog()));
        return Math.max(totalDecrease, peak.used() + allocatedSincePeak - last.used());
    }
}
