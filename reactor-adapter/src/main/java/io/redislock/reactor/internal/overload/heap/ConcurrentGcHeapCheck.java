package io.redislock.reactor.internal.overload.heap;

import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.util.List;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Checks whether the heap is nearly full under ZGC and Shenandoah. What their cycles leave overstates the live data,
 * because it includes everything that was allocated during the cycle.
 *
 * <p>If the heap has one generation, {@link LiveHeapEstimator} estimates the live data. If it has two,
 * only the old generation is measured. Live data soon moves there when memory is short, and the old generation can grow
 * to the whole heap.
 */
record ConcurrentGcHeapCheck(GarbageCollectorMXBean collector, MemoryPoolMXBean pool, boolean generational) {

    private static final double FULL_HEAP_RATIO = 0.75;
    /**
     * This share of the heap is higher than {@link #FULL_HEAP_RATIO}, because the old generation's usage includes
     * objects that have died since it was last marked.
     */
    private static final double FULL_OLD_GENERATION_RATIO = 0.8;

    /** Returns {@code null} if the collector is neither ZGC nor Shenandoah. May block. */
    static @Nullable ConcurrentGcHeapCheck forCurrentCollector(List<MemoryPoolMXBean> heap) {
        boolean generational = heap.size() > 1;
        return ManagementFactory.getGarbageCollectorMXBeans().stream()
                .filter(cycles -> cycles.getName().matches("(ZGC|ZGC Major|Shenandoah) Cycles"))
                .flatMap(cycles -> heap.stream().filter(pool -> !generational || pool.getName().contains("Old"))
                        .map(pool -> new ConcurrentGcHeapCheck(cycles, pool, generational)))
                .findFirst().orElse(null);
    }

    /** Each backlog needs a new predicate. An older one could report a full heap because of a cycle long ago. */
    LongPredicate newNearlyFullCheck() {
        long heap = Runtime.getRuntime().maxMemory();
        if (generational) {
            long earlier = collector.getCollectionCount();
            // The old generation may have been collected long ago, so wait for a different figure. A higher count would
            // not be enough: Shenandoah also counts young cycles, which do not update the figure.
            long stale = usedAfterLastCollection();
            return backlog ->
                    // Under generational Shenandoah, this can stay true after old data has become garbage, which young
                    // cycles do not notice. Calls are then refused needlessly, but only while thousands are pending.
                    collector.getCollectionCount() > earlier && usedAfterLastCollection() != stale
                            && usedAfterLastCollection() > FULL_OLD_GENERATION_RATIO * heap;
        }
        LiveHeapEstimator generation = new LiveHeapEstimator(collector, pool);
        return backlog -> generation.estimateLiveBytes(backlog) > FULL_HEAP_RATIO * heap;
    }

    private long usedAfterLastCollection() {
        return pool.getCollectionUsage().getUsed();
    }
}
