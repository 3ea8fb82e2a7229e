package io.redislock.benchmarks.load;

import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** Locks that nobody else wants, acquired and released at once. */
public final class CycleLoad {

    private CycleLoad() {}

    /**
     * Cycles per second.
     *
     * @param inFlight how many at the same time
     * @param keys over how many keys they go, at least as many: each worker has its own, one after the other
     */
    public static double perSecond(LockLibrary library, LockClient client, int inFlight, int keys, double seconds) {
        return perSecond(library.key("cycle:"), client::cycle, inFlight, keys, seconds);
    }

    /** The same for any cycle, which gets a key with this prefix and emits {@code true} if it had the lock. */
    public static double perSecond(String prefix, Function<String, Mono<Boolean>> cycle, int inFlight, int keys,
            double seconds) {
        int ownKeys = keys / inFlight;
        return Load.perSecond(inFlight, seconds, worker -> {
            int[] next = {0};
            return () -> {
                int key = worker + inFlight * next[0];
                next[0] = (next[0] + 1) % ownKeys;
                return cycle.apply(prefix + key);
            };
        });
    }
}
