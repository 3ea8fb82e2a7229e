package io.redislock.reactor.micrometer;

import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/**
 * The values that the lock gauges of one {@code MeterRegistry} read. All listeners of a registry use the same instance,
 * because a registry keeps only the first gauge of a name. With an instance for each listener, the locks of the second
 * listener would not be counted.
 */
final class GaugeValues {

    /**
     * The {@code GaugeValues} of each registry. Micrometer's gauges refer to their values only weakly, so this map
     * keeps the values from being garbage collected.
     *
     * <p>The map's keys are weak, so that an unused registry can be collected. A {@code GaugeValues} must therefore
     * never refer strongly to its registry, or the registry would stay in memory forever.
     */
    private static final Map<MeterRegistry, GaugeValues> BY_REGISTRY = Collections.synchronizedMap(new WeakHashMap<>());

    private final Map<String, AtomicInteger> heldCounts = new HashMap<>();
    private final Map<String, AtomicInteger> waitingCounts = new HashMap<>();
    /**
     * The functions that report the age of the oldest held lock, one for each {@code ReactiveRedisLocks}. The set is
     * weak because each function indirectly refers to the {@code MeterRegistry}. With a strong set, the static map that
     * holds this object would keep an unused registry from ever being garbage collected.
     */
    private final Set<Function<String, Duration>> holdAgeSources = Collections.newSetFromMap(new WeakHashMap<>());

    private GaugeValues() {
    }

    static GaugeValues of(MeterRegistry registry) {
        return BY_REGISTRY.computeIfAbsent(registry, absentKey -> new GaugeValues());
    }

    synchronized AtomicInteger heldCount(String lockName) {
        return heldCounts.computeIfAbsent(lockName, absentKey -> new AtomicInteger());
    }

    synchronized AtomicInteger waitingCount(String lockName) {
        return waitingCounts.computeIfAbsent(lockName, absentKey -> new AtomicInteger());
    }

    synchronized void addHoldAgeSource(Function<String, Duration> source) {
        holdAgeSources.add(source);
    }

    long oldestHoldMillis(String lockName) {
        return copyHoldAgeSources().stream().mapToLong(source -> source.apply(lockName).toMillis()).max().orElse(0);
    }

    private synchronized List<Function<String, Duration>> copyHoldAgeSources() {
        return List.copyOf(holdAgeSources);
    }
}
