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
 * What the gauges of one registry read. All its listeners share one instance: a registry keeps only the first gauge of
 * a name, so with an instance for each listener, the locks of the second would not be counted.
 */
final class GaugeValues {

    /** Keeps the values alive, to which gauges refer only weakly. They must not refer to the registry in turn. */
    private static final Map<MeterRegistry, GaugeValues> OF_REGISTRY = new WeakHashMap<>();

    private final Map<String, AtomicInteger> held = new HashMap<>();
    private final Map<String, AtomicInteger> waiting = new HashMap<>();
    /** Weak, because each refers to the registry through its listener. */
    private final Set<Function<String, Duration>> sources = Collections.newSetFromMap(new WeakHashMap<>());

    private GaugeValues() {
    }

    static GaugeValues of(MeterRegistry registry) {
        synchronized (OF_REGISTRY) {
            return OF_REGISTRY.computeIfAbsent(registry, first -> new GaugeValues());
        }
    }

    synchronized AtomicInteger held(String lock) {
        return held.computeIfAbsent(lock, first -> new AtomicInteger());
    }

    synchronized AtomicInteger waiting(String lock) {
        return waiting.computeIfAbsent(lock, first -> new AtomicInteger());
    }

    synchronized void addHoldAges(Function<String, Duration> source) {
        sources.add(source);
    }

    long oldestMillis(String lock) {
        return sources().stream().mapToLong(source -> source.apply(lock).toMillis()).max().orElse(0);
    }

    private synchronized List<Function<String, Duration>> sources() {
        return List.copyOf(sources);
    }
}
