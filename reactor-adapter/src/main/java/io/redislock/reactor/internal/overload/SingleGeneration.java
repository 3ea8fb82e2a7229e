package io.redislock.reactor.internal.overload;

import com.sun.management.GcInfo;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryUsage;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Reads the heap of a concurrent collector with one generation during one backlog, for {@link Survivors} and
 * {@link Forecast}. Not thread-safe.
 *
 * <p>The forecast needs the details of each cycle, which come from the module {@code jdk.management}. Without it, what
 * callers retain counts only after a second cycle, and that can be too late for a sudden burst.
 */
final class SingleGeneration {

    /** @param found the heap's usage when the cycle began */
    private record Cycle(long number, long found, long nanos) {
    }

    private final GarbageCollectorMXBean cycles;
    private final MemoryPoolMXBean pool;
    private final long heap = Runtime.getRuntime().maxMemory();
    private final long firstReading = System.nanoTime();
    private final Survivors survivors;
    private Forecast forecast;
    private @Nullable FreedMemory freed;
    private long cyclesSeen;
    private long lastReading = firstReading;

    SingleGeneration(GarbageCollectorMXBean cycles, MemoryPoolMXBean pool) {
        this.cycles = cycles;
        this.pool = pool;
        this.cyclesSeen = cycles.getCollectionCount();
        long left = pool.getCollectionUsage().getUsed();
        this.survivors = new Survivors(cyclesSeen, left);
        this.forecast = new Forecast(heap, left);
    }

    /** Estimates the live bytes, given those of the backlog. Zero until a cycle has ended. */
    long liveData(long backlog) {
        long cyclesNow = cycles.getCollectionCount();
        long left = pool.getCollectionUsage().getUsed();
        long used = pool.getUsage().getUsed();
        if (cyclesNow != cyclesSeen) {
            cyclesSeen = cyclesNow;
            updateForecast(left, backlog);
            freed = null;
        }
        if (freed == null) {
            freed = new FreedMemory(used, backlog);
        }
        freed.observe(used, backlog);
        lastReading = System.nanoTime();
        return Math.max(survivors.estimate(cyclesNow, left, used, backlog), forecast.estimate(used, backlog));
    }

    /** Without a plausible figure for what the cycle freed, the forecast starts again. */
    private void updateForecast(long left, long backlog) {
        Cycle cycle = lastCycle();
        if (freed != null && cycle != null && cycle.number() == cyclesSeen && wasWatched(cycle)) {
            freed.observe(left, backlog);
            if (freed.bytes() < cycle.found()) {
                forecast.cycleEnded(cycle.found(), freed.bytes(), left, backlog);
                return;
            }
        }
        forecast = new Forecast(heap, left);
    }

    /**
     * A cycle spends its first half marking, which frees nothing, so readings may begin that late. They may also pause
     * for a cycle or two, while the callers wait for memory.
     */
    private boolean wasWatched(Cycle cycle) {
        long now = System.nanoTime();
        return now - firstReading > cycle.nanos() / 2 && now - lastReading < 3 * cycle.nanos();
    }

    private @Nullable Cycle lastCycle() {
        try {
            GcInfo last = ((com.sun.management.GarbageCollectorMXBean) cycles).getLastGcInfo();
            MemoryUsage found = last == null ? null : last.getMemoryUsageBeforeGc().get(pool.getName());
            return last == null || found == null ? null
                    : new Cycle(last.getId(), found.getUsed(), TimeUnit.MILLISECONDS.toNanos(last.getDuration()));
        } catch (LinkageError | RuntimeException absent) { // a runtime without jdk.management has no forecast
            return null;
        }
    }
}
