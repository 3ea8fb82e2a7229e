package io.redislock.reactor.internal.overload;

import io.redislock.reactor.internal.time.LibraryThreads;
import io.redislock.reactor.internal.time.Time;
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
 * Tells whether the heap is nearly full of live data. ZGC and Shenandoah are left to {@link ConcurrentCollector}.
 *
 * <p>Present usage cannot tell that, because garbage fills a healthy heap too. So each pool counts with what its last
 * collection left in it. G1's old generation is the exception: that figure is not updated while marking finds nothing
 * to reclaim, so it can stay at zero until the heap has run out. It counts with its present usage, which includes the
 * garbage that marking has yet to find. The other figures can be hours old, and their data dead by now. So they count
 * only once they have changed during the present backlog, which does not take long if the heap is really full.
 *
 * <p>When G1 runs out of regions to copy into, it declares the young ones old, garbage and all, until a full collection
 * follows. That shows as a jump that no promotion could make, because a promotion frees as much as it moves.
 *
 * <p>The heap is nearly full at three quarters. The rest is for the calls that arrive before the next collection, and
 * for the collector's own work. Serial and Parallel have an old generation of only two thirds, and once live data has
 * filled that, every collection is a full one. So a full old generation counts as well. G1 gets more, because its
 * figure includes garbage, which it aims to reclaim before 85%.
 *
 * <p>Finding the pools reads files and loads a native library, which is left to a thread that may block. Reading them
 * does neither. Until they are found, and in a runtime that has none, the heap is never full.
 */
final class Heap {

    private static final double FULL_HEAP = 0.75;
    private static final double FULL_G1_HEAP = 0.85;
    private static final double FULL_OLD_GENERATION = 0.95;

    private static volatile List<MemoryPoolMXBean> pools = List.of();
    private static volatile @Nullable ConcurrentCollector concurrent;

    /** What each pool's last collection had left when the backlog began. */
    private final Map<MemoryPoolMXBean, Long> before = new HashMap<>();
    private long lastOfG1 = -1;
    private @Nullable LongPredicate concurrentJudge;

    private Heap() {
    }

    /**
     * Supplies a judge for each backlog, which takes its present size in bytes. Locks in memory and simulations ignore
     * the heap, to stay deterministic.
     */
    static Supplier<LongPredicate> nearlyFull(Time time) {
        if (time != Time.SYSTEM) {
            return () -> backlog -> false;
        }
        if (pools.isEmpty()) {
            LibraryThreads.connecting().schedule(Heap::findPools);
        }
        return () -> new Heap()::isNearlyFull;
    }

    private static void findPools() {
        try {
            List<MemoryPoolMXBean> found = ManagementFactory.getMemoryPoolMXBeans().stream()
                    .filter(pool -> pool.getType() == MemoryType.HEAP).toList();
            concurrent = ConcurrentCollector.find(found);
            pools = found;
        } catch (LinkageError | RuntimeException absent) {
            // A runtime without java.management keeps the limit that follows from the maximum heap.
        }
    }

    private boolean isNearlyFull(long backlog) {
        try {
            if (concurrentJudge == null && concurrent != null) {
                concurrentJudge = concurrent.nearlyFull();
            }
            return concurrentJudge == null ? poolsAreNearlyFull() : concurrentJudge.test(backlog);
        } catch (RuntimeException | InternalError unreadable) { // MemoryUsage rejects figures that are inconsistent
            return false;
        }
    }

    private boolean poolsAreNearlyFull() {
        long live = 0;
        double full = FULL_HEAP;
        for (MemoryPoolMXBean pool : pools) {
            MemoryUsage usage = pool.getCollectionUsage();
            if (usage != null && usage.getUsed() == before.merge(pool, usage.getUsed(), (a, b) -> a)) {
                usage = null; // no collection has changed it since
            }
            if (pool.getName().equals("G1 Old Gen")) {
                MemoryUsage present = pool.getUsage();
                if (lastOfG1 < 0 || !isJump(lastOfG1, present.getUsed(), Runtime.getRuntime().maxMemory())) {
                    usage = present;
                    lastOfG1 = present.getUsed();
                }
                full = FULL_G1_HEAP;
            }
            if (usage != null) {
                live += usage.getUsed();
                // Eden and the survivor spaces, which may well be full, support no threshold.
                if (pool.isUsageThresholdSupported() && usage.getMax() > 0
                        && usage.getUsed() > FULL_OLD_GENERATION * usage.getMax()) {
                    return true;
                }
            }
        }
        return live > full * Runtime.getRuntime().maxMemory();
    }

    static boolean isJump(long from, long to, long heap) {
        return to - from > Math.max((1 - FULL_G1_HEAP) * heap, heap - to);
    }
}
