package io.redislock.reactor;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.SharingMode;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;
import reactor.util.Loggers;

/**
 * The builder's settings, except those for connecting to Redis.
 *
 * @param drainTimeoutChosen whether the application has set it. The drain then also waits for handles whose use the
 *     library cannot see, and as long for streams as for other work.
 * @param maxPending how many calls may wait for a lock or for Redis at a time, or {@code null} to derive that limit
 *     from the heap
 */
record LocksSettings(String keyPrefix, LockOptions defaults, List<LockListener> listeners,
        @Nullable Scheduler scheduler, Duration fencingRetention, Duration drainTimeout, boolean drainTimeoutChosen,
        Duration closeTimeout, @Nullable Integer maxPending, String instanceName) {

    /**
     * How long Redis keeps a key's last fencing token. A new token normally comes from Redis's clock, which can be
     * behind, for example after a failover. While the last token is kept, Redis makes the new one greater anyway. A day
     * gives the clock time to catch up.
     */
    static final Duration DEFAULT_FENCING_RETENTION = Duration.ofHours(24);
    static final Duration DEFAULT_CLOSE_TIMEOUT = Duration.ofSeconds(5);

    LocksSettings {
        if (SharingMode.of(defaults).isShared()) {
            Loggers.getLogger("io.redislock.reactor.ReactiveRedisLocks").warn("The default options have {}, so no lock "
                    + "that uses them is an ordinary, exclusive one. Set it per call instead, or undo it with "
                    + "locks.defaults().exclusive().",
                    defaults.isReadLock() ? "readLock()" : "permits(" + defaults.permits().orElseThrow() + ")");
        }
    }

    static LocksSettings inMemory(LockOptions defaults, List<LockListener> listeners, @Nullable Scheduler scheduler) {
        return new LocksSettings("", defaults, listeners, scheduler, DEFAULT_FENCING_RETENTION, Duration.ZERO, false,
                DEFAULT_CLOSE_TIMEOUT, null, "in-memory");
    }
}
