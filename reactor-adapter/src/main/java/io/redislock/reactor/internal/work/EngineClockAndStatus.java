package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.time.TimeSource;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * The services that operators such as {@code withLock} and {@code withLocks} need from the engine (the part of the
 * library that acquires and holds leases). The operators call only the public API, possibly through decorators, so they
 * cannot reach the engine themselves. Instead, an operator puts a callback object into the {@link CallContext} of its
 * acquisition, and the engine passes this record to that object.
 *
 * @param time the engine's clock and timers
 * @param spareCallCapacity supplies the number of further calls that the engine can take now without crowding out other
 *     callers
 * @param shutdownCheck tells whether the engine rejects acquisitions because it is closing
 */
public record EngineClockAndStatus(TimeSource time, LongSupplier spareCallCapacity, ShutdownCheck shutdownCheck) {

    /** Tells whether a new acquisition must fail because the {@code ReactiveRedisLocks} instance is shutting down. */
    @FunctionalInterface
    public interface ShutdownCheck {

        /**
         * Whether a new acquisition must fail now because the locks are closing.
         *
         * @param nested whether the call comes from work that is already running under a lock. The first phase of
         *     closing lets such work finish, and so still admits its calls; see
         *     {@link CallContext#isInsideRunningWork}.
         */
        boolean mustRejectAcquisition(boolean nested);
    }

    /**
     * Creates an instance from just a clock and a shutdown check. Use it when the real lock implementation cannot
     * supply these, because it is mocked or has not been created yet.
     *
     * @param time the clock and timers to use
     * @param closed tells whether to reject acquisitions because of a shutdown
     */
    public static EngineClockAndStatus withoutEngine(TimeSource time, BooleanSupplier closed) {
        // The real lock implementation is mocked or does not exist yet. So report zero as the number of further calls
        // that it can take.
        return new EngineClockAndStatus(time, () -> 0, nested -> closed.getAsBoolean());
    }
}
