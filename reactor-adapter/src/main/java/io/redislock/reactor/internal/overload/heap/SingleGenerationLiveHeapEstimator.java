package io.redislock.reactor.internal.overload.heap;

import com.sun.management.GcInfo;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryUsage;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the live data in the heap under a concurrent garbage collector with one generation. The library refuses new
 * lock calls when the estimate exceeds 75% of the heap. Each burst of calls gets a new instance. Not thread-safe.
 *
 * <p>The result is the higher of two estimates:
 * <ul>
 * <li>{@link PostGcUsageLiveHeapEstimator} counts the data that has survived a collection. It takes two GC cycles to
 *     count new data, and a burst can exhaust the heap sooner.
 * <li>{@link LiveHeapForecast} predicts how much new data will survive, and so reacts earlier. It works only if the JVM
 *     has the module {@code jdk.management}.
 * </ul>
 */
final class SingleGenerationLiveHeapEstimator {

    /**
     * The details of a completed garbage collection.
     *
     * @param usedAtStart the heap's usage when the cycle began
     */
    private record GcCycle(long number, long usedAtStart, long durationNanos) {
    }

    private final GarbageCollectorMXBean collector;
    private final MemoryPoolMXBean pool;
    private final long maxHeap = Runtime.getRuntime().maxMemory();
    private final long firstReadingNanos = System.nanoTime();
    private final PostGcUsageLiveHeapEstimator survivors;
    private LiveHeapForecast forecast;
    private @Nullable GcCycleFreedBytesEstimator freed;
    private long cyclesSeen;
    private long lastReadingNanos = firstReadingNanos;

    SingleGenerationLiveHeapEstimator(GarbageCollectorMXBean collector, MemoryPoolMXBean pool) {
        this.collector = collector;
        this.pool = pool;
        this.cyclesSeen = collector.getCollectionCount();
        long left = pool.getCollectionUsage().getUsed();
        this.survivors = new PostGcUsageLiveHeapEstimator(cyclesSeen, left);
        this.forecast = new LiveHeapForecast(maxHeap, left);
    }

    /**
     * Measures the heap's usage, and returns an estimate of the live bytes. The result is zero until a GC cycle has
     * ended since this estimator was created.
     *
     * @param backlog the bytes of heap that unfinished lock calls occupy
     */
    long estimateLiveBytes(long backlog) {
        long cyclesNow = collector.getCollectionCount();
        long left = pool.getCollectionUsage().getUsed();
        long used = pool.getUsage().getUsed();
        if (cyclesNow != cyclesSeen) {
            cyclesSeen = cyclesNow;
            updateForecastAfterGcCycle(left, backlog);
            freed = null;
        }
        if (freed == null) {
            freed = new GcCycleFreedBytesEstimator(used, backlog);
        }
        freed.onHeapReading(used, backlog);
        lastReadingNanos = System.nanoTime();
        return Math.max(survivors.estimateLiveBytes(cyclesNow, left, used, backlog),
                forecast.estimateLiveBytes(used, backlog));
    }

    /**
     * Tells the {@code LiveHeapForecast}, which predicts how much of the heap is live, the results of the GC cycle that
     * has just ended. This needs a plausible estimate of the bytes that the cycle has freed. Without one, the method
     * starts a new forecast instead.
     */
    private void updateForecastAfterGcCycle(long left, long backlog) {
        GcCycle cycle = lastGcCycle();
        if (freed != null && cycle != null && cycle.number() == cyclesSeen && hasReadingsDuring(cycle)) {
            freed.onHeapReading(left, backlog);
            if (freed.freedBytes() < cycle.usedAtStart()) {
                forecast.updateSurvivalRate(cycle.usedAtStart(), freed.freedBytes(), left, backlog);
                return;
            }
        }
        forecast = new LiveHeapForecast(maxHeap, left);
    }

    /**
     * Returns whether the samples of heap usage can show how much the given GC cycle has freed. The first sample must
     * predate the middle of the cycle, and the latest sample must be recent.
     */
    private boolean hasReadingsDuring(GcCycle cycle) {
        long now = System.nanoTime();
        // Freed memory shows as a drop in heap usage, so one sample must be from before the drop. The collector frees
        // nothing in the first half of a cycle, while it is marking. So the first sample is early enough if it was
        // taken before the middle of the cycle.
        return now - firstReadingNanos > cycle.durationNanos() / 2
                // Accept a last sample whose age is up to three times the cycle's duration. The application's threads
                // take the samples, and the collector stalls these threads when memory is short. Long gaps between
                // samples are then normal.
                && now - lastReadingNanos < 3 * cycle.durationNanos();
    }

    private @Nullable GcCycle lastGcCycle() {
        try {
            GcInfo last = ((com.sun.management.GarbageCollectorMXBean) collector).getLastGcInfo();
            MemoryUsage found = last == null ? null : last.getMemoryUsageBeforeGc().get(pool.getName());
            return last == null || found == null ? null
                    : new GcCycle(last.getId(), found.getUsed(), TimeUnit.MILLISECONDS.toNanos(last.getDuration()));
        } catch (LinkageError | RuntimeException absent) {
            // The JVM reports the details of a GC cycle only if it has the jdk.management module.
            return null;
        }
    }
}
