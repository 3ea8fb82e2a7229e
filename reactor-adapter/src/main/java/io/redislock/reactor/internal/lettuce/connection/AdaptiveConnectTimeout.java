package io.redislock.reactor.internal.lettuce.connection;

import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.time.Durations;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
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
 *
 * <p>The <i>extra</i> attempts at a further connection get the usual timeout, and are rationed. They help if some
 * attempts are never answered, but a server that queues new connections also spends time on abandoned ones, so there
 * they would keep the queue growing. A prompt handshake restores the ration, and one that was queued cancels it.
 */
final class AdaptiveConnectTimeout {

    enum Choice { EXTENDED_IF_FREE, EXTENDED, EXTRA }

    private static final Duration MIN_TIMEOUT = Duration.ofSeconds(2);
    private static final int EXTENSION_FACTOR = 4;
    /** An estimate for TCP, TLS, HELLO, SELECT and CLIENT SETINFO. */
    private static final int HANDSHAKE_ROUND_TRIPS = 6;
    /** If half of all attempts go unanswered, this many fail together once in 4,096 times. */
    private static final int EXTRA_ATTEMPTS = 12;
    /** A handshake that takes this much longer than its round trips has waited in a queue. */
    private static final Duration QUEUEING_DELAY = Duration.ofSeconds(1);

    private final Duration maxTimeout;
    private final AtomicInteger extraAttemptsLeft = new AtomicInteger(EXTRA_ATTEMPTS);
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

    /** The attempt must itself enforce the timeout that it is given. An extra one that is not made completes empty. */
    <T> Mono<T> runAttempt(Choice choice, Function<Duration, Mono<T>> attempt) {
        return switch (choice) {
            case EXTENDED_IF_FREE -> runAttemptWithChosenTimeout(attempt);
            case EXTENDED -> runAttemptWithExtendedTimeout(attempt);
            case EXTRA -> Mono.defer(() -> tryTakeExtraAttempt() ? attempt.apply(usualTimeout) : Mono.empty());
        };
    }

    private boolean tryTakeExtraAttempt() {
        return extraAttemptsLeft.getAndUpdate(left -> Math.max(0, left - 1)) > 0;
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
        Duration needed = Durations.min(handshake, roundTrip.multipliedBy(HANDSHAKE_ROUND_TRIPS));
        extraAttemptsLeft.set(handshake.minus(needed).compareTo(QUEUEING_DELAY) < 0 ? EXTRA_ATTEMPTS : 0);
        usualTimeout = clamp(needed.multipliedBy(2));
        extendedTimeout = clamp(usualTimeout.multipliedBy(EXTENSION_FACTOR));
    }

    private Duration clamp(Duration limit) {
        return Durations.min(atLeastMinTimeout(limit), maxTimeout);
    }

    static Duration atLeastMinTimeout(Duration limit) {
        return Durations.max(limit, MIN_TIMEOUT);
    }
}
