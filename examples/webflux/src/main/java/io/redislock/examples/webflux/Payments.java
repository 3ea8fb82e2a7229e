package io.redislock.examples.webflux;

import java.time.Duration;
import java.util.OptionalLong;

import reactor.core.publisher.Mono;

/** The service that charges the installments of an order, which must happen one at a time. */
interface Payments {

    /**
     * Completes when one installment is charged. Cancelling gives up waiting for that: what was sent may be booked all
     * the same.
     *
     * @param fencingToken what the payment service compares with the greatest it has seen for this order, in the same
     *     step as it books, so that it refuses a holder whose lease ended before
     * @param takes how long the payment shall take, for the demonstration
     */
    Mono<Void> charge(String order, OptionalLong fencingToken, Duration takes);
}
