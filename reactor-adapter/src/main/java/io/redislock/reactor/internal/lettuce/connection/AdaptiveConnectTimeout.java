package io.redislock.reactor.internal.lettuce.connection;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/**
 * Chooses between two timeouts for each attempt to connect to a server. Both adapt to the measured latency.
 * <ul>
 * <li>One attempt at a time gets the extended timeout, so that even a distant server can be reached. This timeout
 *     doubles each time it expires, up to the timeout in the user's URI.
 * <li>Attempts that start meanwhile get the usual, shorter one, so that a frozen server does not delay a failover.
 * </ul>
 *
 * <p>Only attempts at the main connection compete for the extended timeout. The first attempt at a further connection
 * always gets it, because a distant server could otherwise not be reached while the main connection is being replaced.
 */
final class AdaptiveConnectTimeout {

    enum Choice { EXTENDED_IF_FREE, EXTENDED, USUAL }

    private static final Duration MIN_TIMEOUT = Duration.ofSeconds(2);
    private static final int EXTENSION_FACTOR = 4;
    /** An estimate for TCP, TLS, HELLO, SELECT and CLIENT SETINFO. */
    private static final int HANDSHAKE_ROUND_TRIPS = 6;

    private final Duration maxTimeout;
    private final AtomicBoolean extendedInUse = new AtomicBoolean();
    private volatile Duration usualTimeout = MIN_TIMEOUT;
    private volatile Duration extendedTimeout;

    AdaptiveConnectTimeout(Duration configured) {
        this.maxTimeout = atLeastMinTimeout(configured);
        this.extendedTimeout = clamp(MIN_TIMEOUT.multipliedBy(EXTENSION_FACTOR));
    }

    Duration maxTimeout() {
        return maxTimeout;
    }

    /** The attempt must itself enforce the timeout that it is given. */
    <T> Mono<T> runAttempt(Choice choice, Function<Duration, Mono<T>> attempt) {
        return switch (choice) {
            case EXTENDED_IF_FREE -> runAttemptWithChosenTimeout(attempt);
            case EXTENDED -> runAttemptWithExtendedTimeout(attempt);
            case USUAL -> Mono.defer(() -> attempt.apply(usualTimeout));
        };
    }

    <T> Mono<T> runAttemptWithChosenTimeout(Function<Duration, Mono<T>> attempt) {
        return Mono.defer(() -> {
            if (!extendedInUse.compareAndSet(false, true)) {
                return attempt.apply(usualTimeout);
            }
            return runAttemptWithExtendedTimeout(
                    limit -> Mono.using(() -> limit, attempt, used -> extendedInUse.set(false)));
        });
    }

    private <T> Mono<T> runAttemptWithExtendedTimeout(Function<Duration, Mono<T>> attempt) {
        return Mono.defer(() -> {
            Duration limit = extendedTimeout;
            return attempt.apply(limit)
                    .doOnError(ConnectFailures::isTimeout, timeout -> extendedTimeout = clamp(limit.multipliedBy(2)));
        });
    }

    /**
     * The lower of two estimates of the time to connect is used, because a distant server raises both, while a brief
     * pause of the server raises only one.
     */
    void adaptToLatency(Duration handshake, Duration roundTrip) {
        Duration needed = Collections.min(List.of(handshake, roundTrip.multipliedBy(HANDSHAKE_ROUND_TRIPS)));
        usualTimeout = clamp(needed.multipliedBy(2));
        extendedTimeout = clamp(usualTimeout.multipliedBy(EXTENSION_FACTOR));
    }

    private Duration clamp(Duration limit) {
        return limit.compareTo(maxTimeout) > 0 ? maxTimeout : atLeastMinTimeout(limit);
    }

    static Duration atLeastMinTimeout(Duration limit) {
        return limit.compareTo(MIN_TIMEOUT) < 0 ? MIN_TIMEOUT : limit;
    }
}
