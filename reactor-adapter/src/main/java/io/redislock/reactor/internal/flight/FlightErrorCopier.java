package io.redislock.reactor.internal.flight;

import io.redislock.LockLostException;
import io.redislock.LockUnavailableException;
import io.redislock.internal.lease.WorkErrorMarker;
import java.util.concurrent.CancellationException;

/**
 * Prepares the error of a {@code singleFlight} computation for the other callers that were waiting for its result.
 *
 * <p>Each caller normally gets its own copy of a {@code LockLostException} or {@code LockUnavailableException}. Reactor
 * adds traceback details to an exception in every pipeline that the exception passes through. If all callers got the
 * same exception object, each caller would log the details of all the callers' pipelines.
 */
public final class FlightErrorCopier {

    private FlightErrorCopier() {
    }

    public static Throwable copyForOtherCaller(Throwable failure) {
        if (failure instanceof CancellationException) {
            // The computation that this caller waited for was cancelled. Report that as an ordinary error. Given a
            // CancellationException, the caller's coroutine or future would conclude that it had been cancelled itself.
            return new IllegalStateException("The computation that this call waited for was cancelled", failure);
        }
        // An exception that came from the application's work under the lock is marked as such, so that fallbacks do not
        // repeat that work. Do not copy a marked LockUnavailableException, because the copy would lack the mark.
        if (failure instanceof LockUnavailableException unavailable && !WorkErrorMarker.isFromWork(unavailable)) {
            return new LockUnavailableException(unavailable.key(), String.valueOf(unavailable.getMessage()),
                    unavailable.getCause(), unavailable.outcomeUnknown());
        }
        return failure instanceof LockLostException lost
                ? new LockLostException(lost.key(), lost.reason(), lost.isRevoked()) : failure;
    }
}
