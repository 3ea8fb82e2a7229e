package io.redislock.reactor.internal.overload;

import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.util.List;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Judges the heap under ZGC and Shenandoah, which collect while the application runs. What one of their cycles leaves
 * includes all that was allocated during it, and that can be half the heap.
 *
 * <p>With one generation, {@link SingleGeneration} estimates how much of that is live. With two, it is all in the young
 * one, so only the old one counts. That can grow to the whole heap, and live data soon moves there when room is short.
 * Young cycles do not correct the old generation's figure, so under generational Shenandoah the heap can count as full
 * after its data has died, until the backlog has ended.
 */
final class ConcurrentCollector {

    private static final double FULL_HEAP = 0.75;
    /** Higher, because it includes what has died since the old generation was last marked. */
    private static final double FULL_OLD_GENERATION = 0.8;

    private final GarbageCollectorMXBean cycles;
    private final MemoryPoolMXBean pool;
    private final boolean generational;

    ConcurrentCollector(GarbageCollectorMXBean cycles, MemoryPoolMXBean pool, boolean generational) {
        this.cycles = cycles;
        this.pool = pool;
        this.generational = generational;
    }

    /** Returns {@code null} under any other collector. May block. */
    static @Nullable ConcurrentCollector find(List<MemoryPoolMXBean> heap) {
        boolean generational = heap.size() > 1;
        return ManagementFactory.getGarbageCollectorMXBeans().stream()
                .filter(cycles -> cycles.getName().matches("(ZGC|ZGC Major|Shenandoah) Cycles"))
                .flatMap(cycles -> heap.stream().filter(pool -> !generational || pool.getName().contains("Old"))
                        .map(pool -> new ConcurrentCollector(cycles, pool, generational)))
                .findFirst().orElse(null);
    }

    /** A judge for a backlog that begins now, which takes its present size in bytes. Earlier cycles do not count. */
    LongPredicate nearlyFull() {
        long heap = Runtime.getRuntime().maxMemory();
        if (generational) {
            long earlier = cycles.getCollectionCount();
            // Shenandoah counts young cycles too, and they repeat the old generation's figure even if its data is dead.
            long stale = left();
            return backlog ->
                    cycles.getCollectionCount() > earlier && left() != stale && left() > FULL_OLD_GENERATION * heap;
        }
        SingleGeneration generation = new SingleGeneration(cycles, pool);
        return backlog -> generation.liveData(backlog) > FULL_HEAP * heap;
    }

    private long left() {
        return pool.getCollectionUsage().getUsed();
    }
}
