package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * What operators such as {@code withLock} need from the engine. They call only the public API, possibly through
 * decorators, so the engine passes this record to an object that they put into the {@link CallContext}.
 *
 * @param spareCallCapacity how many further calls the engine can take now without crowding out other callers
 */
public record EngineClockAndStatus(TimeSource time, LongSupplier spareCallCapacity, ShutdownCheck shutdownCheck,
        Duration drainTimeout) {

    @FunctionalInterface
    public interface ShutdownCheck {

        /**
         * Whether a new acquisition must fail because the locks are closing.
         *
         * @param nested see {@link CallContext#isInsideRunningWork}
         */
        boolean mustRejectAcquisition(boolean nested);
    }

    /** Stands in for an engine that is mocked or has not been created yet. */
    public static EngineClockAndStatus withoutEngine(TimeSource time, BooleanSupplier closed) {
        return new EngineClockAndStatus(time, () -> 0, nested -> closed.getAsBoolean(), Duration.ZERO);
    }
}
