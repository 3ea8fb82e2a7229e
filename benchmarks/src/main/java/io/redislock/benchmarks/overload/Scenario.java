package io.redislock.benchmarks.overload;

import io.redislock.benchmarks.clients.LockLibrary;
import java.util.List;
import java.util.Locale;

/** A load, and the servers that get it. */
public enum Scenario {
    FROZEN, FROZEN_CLUSTER, FROZEN_REDLOCK, FROZEN_REDLOCK_2000, SLOWED, BURST, HELD_10000, HELD_100000;

    /** Its name on the command line and in the results. */
    public String label() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** The libraries that take part. Redisson has deprecated its Redlock. */
    public List<LockLibrary> libraries() {
        return this == FROZEN_REDLOCK || this == FROZEN_REDLOCK_2000 ? List.of(LockLibrary.REACTIVE_REDIS_LOCK)
                : List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON);
    }
}
