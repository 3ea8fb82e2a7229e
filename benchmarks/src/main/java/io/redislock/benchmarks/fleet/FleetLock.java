package io.redislock.benchmarks.fleet;

import java.util.Locale;

/** The locks that are compared. */
public enum FleetLock {
    REACTIVE_REDIS_LOCK, REDISSON, REDISSON_FAIR;

    /** Its name on the command line and in the results. */
    public String label() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
