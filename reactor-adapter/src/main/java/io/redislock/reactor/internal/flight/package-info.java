/**
 * Implements {@code singleFlight}, which computes a missing value only once however many callers want it. It is an
 * operator on top of {@code withLock}, and sends no command itself. {@code SingleFlight} is the entry point, but read
 * {@code SingleFlightExecution} first, which is one flight.
 *
 * <p>A caller first runs its own lookup, for example in a cache. After a miss, it becomes a {@code FlightCaller}, and
 * joins or starts its key's flight in the {@code SingleFlightRegistry}. A caller is <i>nested</i> if it calls from work
 * that is running under a lock.
 */
@NullMarked
package io.redislock.reactor.internal.flight;

import org.jspecify.annotations.NullMarked;
