package io.redislock.reactor.micrometer;

import io.micrometer.core.instrument.MeterRegistry;
import java.util.HashMap;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * How many locks of one name are held now, and how many callers wait for one: the values of the gauges.
 *
 * <p>All listeners of a registry share one instance. A registry keeps only the first gauge of a name, so with one
 * instance for each listener the locks of the second would not be counted. The map keeps the instance alive as long as
 * the registry, which itself refers to it only weakly.
 */
final class LockLevel {

    /** Values must not refer to the registry, or it would never be collected. */
    private static final Map<MeterRegistry, Map<String, LockLevel>> OF_REGISTRY = new WeakHashMap<>();

    private final AtomicInteger held = new AtomicInteger();
    private final AtomicInteger waiting = new AtomicInteger();

    private LockLevel() {
    }

    static LockLevel of(MeterRegistry registry, String lock) {
        synchronized (OF_REGISTRY) {
            return OF_REGISTRY.computeIfAbsent(registry, first -> new HashMap<>())
                    .computeIfAbsent(lock, first -> new LockLevel());
        }
    }

    /** Never negative: the end of a short lease may be counted by one thread before another counts its beginning. */
    int held() {
        return Math.max(0, held.get());
    }

    int waiting() {
        return Math.max(0, waiting.get());
    }

    void heldOneMore() {
        held.incrementAndGet();
    }

    void heldOneLess() {
        held.decrementAndGet();
    }

    void waitingOneMore() {
        waiting.incrementAndGet();
    }

    void waitingOneLess() {
        waiting.decrementAndGet();
    }
}
