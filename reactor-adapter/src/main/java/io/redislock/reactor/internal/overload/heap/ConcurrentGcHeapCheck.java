package io.redislock.reactor.internal.overload.heap;

import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.util.List;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Checks whether the heap is nearly full under ZGC and Shenandoah, so that new lock calls can be refused before memory
 * runs out.
 *
 * <p>With these collectors, the heap's usage after a GC cycle overstates the live data. That figure includes everything
 * that the application allocated during the cycle. So this class uses other figures:
 * <ul>
 * <li>If the heap has one generation, {@link SingleGenerationLiveHeapEstimator} estimates the live data.
 * <li>If it has two, only the old generation is measured. Live data soon moves there when memory is short, and the old
 *     generation can grow to the whole heap.
 * </ul>
 */
final class ConcurrentGcHeapCheck {

    private static final double FULL_HEAP_RATIO = 0.75;
    /**
     * The share of the heap above which the old generation counts as full. It is higher than {@link #FULL_HEAP_RATIO},
     * because the old generation's usage includes objects that have died since it was last marked.
     */
    private static final double FULL_OLD_GENERATION_RATIO = 0.8;

    private final GarbageCollectorMXBean collector;
    private final MemoryPoolMXBean pool;
    private final boolean generational;

    ConcurrentGcHeapCheck(GarbageCollectorMXBean collector, MemoryPoolMXBean pool, boolean generational) {
        this.collector = collector;
        this.pool = pool;
        this.generational = generational;
    }

    /** Returns a check for this JVM's collector, or {@code null} if that is neither ZGC nor Shenandoah. May block. */
    static @Nullable ConcurrentGcHeapCheck forCurrentCollector(List<MemoryPoolMXBean> heap) {
        boolean generational = heap.size() > 1;
        return ManagementFactory.getGarbageCollectorMXBeans().stream()
                .filter(cycles -> cycles.getName().matches("(ZGC|ZGC Major|Shenandoah) Cycles"))
                .flatMap(cycles -> heap.stream().filter(pool -> !generational || pool.getName().contains("Old"))
                        .map(pool -> new ConcurrentGcHeapCheck(cycles, pool, generational)))
                .findFirst().orElse(null);
    }

    /**
     * Creates a predicate that tests whether the heap is nearly full. Its argument is the number of bytes that
     * unfinished lock calls occupy.
     *
     * <p>Create a new predicate each time that calls begin to pile up. An older predicate could report a full heap
     * because of a garbage collection that ran long ago.
     */
    LongPredicate newNearlyFullCheck() {
        long heap = Runtime.getRuntime().maxMemory();
        if (generational) {
            long earlier = collector.getCollectionCount();
            // The JVM reports the old generation's usage as of its last collection, which may have been long ago.
            // Remember that outdated figure now. The predicate below answers "not full" until the JVM reports a
            // different figure. Waiting for a higher GC count would not be enough: Shenandoah also counts young
            // collections, which do not update the figure.
            long stale = usedAfterLastCollection();
            return backlog ->
                    // Under generational Shenandoah, this check can keep reporting a full heap after old data has
                    // become garbage, because young cycles do not notice that garbage. New lock calls are then refused
                    // needlessly. The harm is limited, because the library runs this check only while thousands of lock
                    // calls are unfinished.
                    collector.getCollectionCount() > earlier && usedAfterLastCollection() != stale
                            && usedAfterLastCollection() > FULL_OLD_GENERATION_RATIO * heap;
        }
        SingleGenerationLiveHeapEstimator generation = new SingleGenerationLiveHeapEstimator(collector, pool);
        return backlog -> generation.estimateLiveBytes(backlog) > FULL_HEAP_RATIO * heap;
    }

    private long usedAfterLastCollection() {
        return pool.getCollectionUsage().getUsed();
    }
}
