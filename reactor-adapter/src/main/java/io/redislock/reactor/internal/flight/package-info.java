/**
 * Implements {@code singleFlight}, which computes a missing value only once however many callers want it. It is an
 * operator on top of {@code withLock}, and sends no command itself. {@code SingleFlight} is the entry point, but read
 * {@code SingleFlightExecution} first, which is one flight.
 *
 * <p>A caller first runs its own lookup, for example in a cache. After a miss, it becomes a {@code FlightCaller}, and
 * joins or starts its key's flight in the {@code SingleFlightRegistry}.
 */
@NullMarked
package io.redislock.reactor.internal.flight;

import org.jspecify.annotations.NullMarked;
