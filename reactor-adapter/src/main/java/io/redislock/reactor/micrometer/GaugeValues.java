package io.redislock.reactor.micrometer;

import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Function;

/** The oldest holds of all locks that report to one registry. Shared for the same reason as {@link LockLevel}. */
final class HoldAges {

    private static final Map<MeterRegistry, HoldAges> OF_REGISTRY = new WeakHashMap<>();

    /** Weak, because each refers to the registry through its listener. */
    private final Set<Function<String, Duration>> sources = Collections.newSetFromMap(new WeakHashMap<>());

    private HoldAges() {
    }

    static HoldAges of(MeterRegistry registry) {
        synchronized (OF_REGISTRY) {
            return OF_REGISTRY.computeIfAbsent(registry, first -> new HoldAges());
        }
    }

    synchronized void add(Function<String, Duration> source) {
        sources.add(source);
    }

    long oldestMillis(String lock) {
        return sources().stream().mapToLong(source -> source.apply(lock).toMillis()).max().orElse(0);
    }

    private synchronized List<Function<String, Duration>> sources() {
        return List.copyOf(sources);
    }
}
