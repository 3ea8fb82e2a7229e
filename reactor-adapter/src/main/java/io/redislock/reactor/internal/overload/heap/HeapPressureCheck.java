package io.redislock.reactor.internal.overload.heap;

import io.redislock.reactor.internal.thread.LibraryThreads;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryType;
import java.lang.management.MemoryUsage;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongPredicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Checks whether the heap is nearly full of live data during one backlog. Under ZGC and Shenandoah, it delegates to
 * {@link ConcurrentGcHeapCheck}, and the rules below do not apply.
 *
 * <p>Garbage fills a healthy heap too, so the check reads each memory pool's usage after its last cycle. That figure
 * may be hours old, so the check ignores a pool until its figure differs from the one at the start of the backlog. In a
 * heap that is really full, a cycle soon changes it.
 *
 * <p>The heap counts as nearly full in either of two cases:
 * <ul>
 * <li>The pools together use more than 75% of the heap. The rest is needed by the collector, and by the calls that
 *     arrive before the next cycle.
 * <li>The old generation is more than 95% full. Every cycle is then a full collection.
 * </ul>
 *
 * <p>Three rules differ under G1:
 * <ul>
 * <li>The check reads the old generation's current usage, because G1 can report zero usage after collection until the
 *     heap has run out.
 * <li>The threshold is 85% instead of 75%, because the current usage includes garbage. G1 aims to reclaim that garbage
 *     before the heap is 85% full.
 * <li>The check ignores a very large jump in that usage. When G1 runs out of free regions to copy into, it relabels
 *     young regions as old, with all their garbage, although the live data has not grown.
 * </ul>
 *
 * <p>An instance is not thread-safe: {@code AdmissionControl} calls it only under its own monitor. The static fields
 * are volatile, because a background task sets them.
 */
public final class HeapPressureCheck {

    private static final double FULL_HEAP_RATIO = 0.75;
    private static final double FULL_G1_HEAP_RATIO = 0.85;
    private static final double FULL_OLD_GENERATION_RATIO = 0.95;

    private static volatile List<MemoryPoolMXBean> pools = List.of();
    private static volatile @Nullable ConcurrentGcHeapCheck concurrentCollector;

    private final Map<MemoryPoolMXBean, Long> usageAtBacklogStart = new HashMap<>();
    private long lastG1OldGenerationUsage = -1;
    private @Nullable LongPredicate concurrentCollectorCheck;

    private HeapPressureCheck() {
    }

    /**
     * Each backlog needs a new predicate, because a predicate remembers its readings of the heap. Its argument is the
     * backlog's estimated size in bytes. For in-memory locks and simulations, the predicates always return false, so
     * that their behavior stays deterministic.
     */
    public static Supplier<LongPredicate> nearlyFullCheckFactory(TimeSource time) {
        if (time != TimeSource.SYSTEM) {
            return () -> backlog -> false;
        }
        if (pools.isEmpty()) {
            // Finding the pools does I/O, whereas reading their usage does not block. Until they are found, the heap
            // never counts as full.
            LibraryThreads.blockingTaskScheduler().schedule(HeapPressureCheck::findMemoryPools);
        }
        return () -> new HeapPressureCheck()::isNearlyFull;
    }

    private static void findMemoryPools() {
        try {
            List<MemoryPoolMXBean> found = ManagementFactory.getMemoryPoolMXBeans().stream()
                    .filter(pool -> pool.getType() == MemoryType.HEAP).toList();
            concurrentCollector = ConcurrentGcHeapCheck.forCurrentCollector(found);
            pools = found;
        } catch (LinkageError | RuntimeException absent) {
            // Without the java.management module, the heap never counts as full, but maxPending still applies.
        }
    }

    private boolean isNearlyFull(long backlog) {
        try {
            if (concurrentCollectorCheck == null && concurrentCollector != null) {
                concurrentCollectorCheck = concurrentCollector.newNearlyFullCheck();
            }
            return concurrentCollectorCheck == null ? arePoolsNearlyFull() : concurrentCollectorCheck.test(backlog);
        } catch (RuntimeException | InternalError unreadable) {
            // MemoryUsage throws if the JVM reports inconsistent figures.
            return false;
        }
    }

    private boolean arePoolsNearlyFull() {
        long live = 0;
        double full = FULL_HEAP_RATIO;
        for (MemoryPoolMXBean pool : pools) {
            MemoryUsage usage = pool.getCollectionUsage();
            // merge() stores the pool's first figure, and returns that one from then on. A figure that still equals it
            // may be hours old, so it is ignored.
            if (usage != null && usage.getUsed() == usageAtBacklogStart.merge(pool, usage.getUsed(), (a, b) -> a)) {
                usage = null;
            }
            if (pool.getName().equals("G1 Old Gen")) {
                MemoryUsage current = pool.getUsage();
                if (lastG1OldGenerationUsage < 0 || !isImplausibleIncrease(lastG1OldGenerationUsage, current.getUsed(),
                        Runtime.getRuntime().maxMemory())) {
                    usage = current;
                    lastG1OldGenerationUsage = current.getUsed();
                }
                full = FULL_G1_HEAP_RATIO;
            }
            if (usage != null) {
                live += usage.getUsed();
                // Eden and the survivor spaces are often full in a healthy heap. The old generation is recognized as
                // the only pool that supports a usage threshold.
                if (pool.isUsageThresholdSupported() && usage.getMax() > 0
                        && usage.getUsed() > FULL_OLD_GENERATION_RATIO * usage.getMax()) {
                    return true;
                }
            }
        }
        return live > full * Runtime.getRuntime().maxMemory();
    }

    /**
     * Returns whether G1's old generation has grown by more than a promotion could explain. A promotion frees as much
     * as it moves, so the growth cannot exceed the room that is left ({@code heap - to}). Growth of up to 15% of the
     * heap is always believed, or the steady growth of a nearly full heap would be ignored too.
     */
    static boolean isImplausibleIncrease(long from, long to, long heap) {
        return to - from > Math.max((1 - FULL_G1_HEAP_RATIO) * heap, heap - to);
    }
}
