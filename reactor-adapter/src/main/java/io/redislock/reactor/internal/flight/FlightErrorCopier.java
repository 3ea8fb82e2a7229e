package io.redislock.reactor.internal.flight;

import io.redislock.LockLostException;
import io.redislock.LockUnavailableException;
import io.redislock.internal.lease.WorkErrorMarker;
import java.util.concurrent.CancellationException;

/**
 * Copies a {@code LockLostException} or {@code LockUnavailableException} for each caller of a flight but the first.
 * Reactor adds traceback details to an exception in every pipeline that it passes through, so with a shared exception,
 * each caller would log the details of all the callers' pipelines.
 */
public final class FlightErrorCopier {

    private FlightErrorCopier() {
    }

    public static Throwable copyForOtherCaller(Throwable failure) {
        if (failure instanceof CancellationException) {
            // Given this exception, the caller's coroutine or future would conclude that it had been cancelled itself.
            return new IllegalStateException("The computation that this call waited for was cancelled", failure);
        }
        // A LockUnavailableException from the work is not copied, because the copy would lack the mark that keeps
        // fallbacks from repeating that work.
        if (failure instanceof LockUnavailableException unavailable && !WorkErrorMarker.isFromWork(unavailable)) {
            return new LockUnavailableException(unavailable.key(), String.valueOf(unavailable.getMessage()),
                    unavailable.getCause(), unavailable.outcomeUnknown());
        }
        return failure instanceof LockLostException lost
                ? new LockLostException(lost.key(), lost.reason(), lost.isRevoked()) : failure;
    }
}
