package io.redislock.benchmarks.overload;

import io.redislock.benchmarks.clients.LockLibrary;
import java.util.List;
import java.util.Locale;

/** A load, and the servers that get it. */
public enum Scenario {
    FROZEN, FROZEN_CLUSTER, FROZEN_REDLOCK, FROZEN_COLD, SLOWED, BURST, HELD_10000, HELD_100000,
    PIPELINE_10000, PIPELINE_30000, PIPELINE_CLUSTER, PIPELINE_REDLOCK,
    HOT_KEY, BOUNDED_QUEUE, PERMITS_2000, PERMITS_20000, SURGE;

    /** Its name on the command line and in the results. */
    public String label() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** The libraries that take part. Redisson has deprecated its Redlock, and the {@link Bursts} are about ours. */
    public List<LockLibrary> libraries() {
        return switch (this) {
            case FROZEN, FROZEN_CLUSTER, FROZEN_COLD, SLOWED, BURST, HELD_10000, HELD_100000 ->
                    List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON, LockLibrary.REDISSON_DEFAULT);
            default -> List.of(LockLibrary.REACTIVE_REDIS_LOCK);
        };
    }

    /** About how long it takes in a run of so many seconds. Some warm up, and then happen twice. */
    int duration(int seconds) {
        return switch (this) {
            case FROZEN, FROZEN_CLUSTER, FROZEN_REDLOCK, SURGE -> 2 * seconds;
            default -> seconds;
        };
    }

    /** Whether it starts in a cold JVM, and also runs on an earlier release. */
    public boolean isPipeline() {
        return name().startsWith("PIPELINE");
    }
}
