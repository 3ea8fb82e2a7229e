package io.redislock.reactor.internal.overload.heap;

import com.sun.management.GcInfo;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryUsage;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Estimates the live data under a concurrent collector with one generation, as the higher of two estimates.
 * {@link PostGcUsageLiveHeapEstimator} takes two cycles to count new data. {@link LiveHeapForecast} reacts earlier, but
 * works only if the JVM has the module {@code jdk.management}.
 */
final class LiveHeapEstimator {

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

    LiveHeapEstimator(GarbageCollectorMXBean collector, MemoryPoolMXBean pool) {
        this.collector = collector;
        this.pool = pool;
        this.cyclesSeen = collector.getCollectionCount();
        long left = pool.getCollectionUsage().getUsed();
        this.survivors = new PostGcUsageLiveHeapEstimator(cyclesSeen, left);
        this.forecast = new LiveHeapForecast(maxHeap, left);
    }

    /** Takes a reading. The result is zero until a cycle has ended since this estimator was created. */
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

    /** Starts a new forecast if there is no plausible estimate of the bytes that the cycle has freed. */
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

    private boolean hasReadingsDuring(GcCycle cycle) {
        long now = System.nanoTime();
        // Freed memory shows as a drop in usage, so one reading must precede the drop. The collector frees nothing in
        // the first half of a cycle, while it is marking.
        return now - firstReadingNanos > cycle.durationNanos() / 2
                // The application's threads take the readings, and the collector stalls these threads when memory is
                // short. Long gaps between readings are then normal.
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
