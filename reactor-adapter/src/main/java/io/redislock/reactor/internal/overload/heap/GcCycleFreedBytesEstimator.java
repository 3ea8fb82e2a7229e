package io.redislock.reactor.internal.overload.heap;

/**
 * Estimates how many bytes one concurrent cycle frees after the first reading. The JVM does not report that.
 *
 * <p>Freed memory normally shows as a decrease between two readings. But when the heap is exhausted, new calls take up
 * the freed memory at once. So this class measures the allocation per call until the usage peaks, and assumes the same
 * for later calls.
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
