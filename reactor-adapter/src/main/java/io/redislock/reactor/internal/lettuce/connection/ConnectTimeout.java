package io.redislock.reactor.internal.lettuce.connection;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/**
 * How long an attempt to connect to one server may take. Short limits keep a frozen server from delaying a failover,
 * but must not lock out a distant one. So the usual limit follows the measured latency, and one attempt at a time gets
 * a longer one, which doubles with each timeout up to that of the user's URI.
 */
final class ConnectTimeout {

    private static final Duration SHORTEST = Duration.ofSeconds(2);
    private static final int EXTENSION = 4;
    /** TCP, TLS, HELLO, SELECT and CLIENT SETINFO. */
    private static final int HANDSHAKE_ROUND_TRIPS = 6;

    private final Duration longest;
    private final AtomicBoolean extendedInUse = new AtomicBoolean();
    private volatile Duration usual = SHORTEST;
    private volatile Duration extended;

    ConnectTimeout(Duration configured) {
        this.longest = atLeastShortest(configured);
        this.extended = bounded(SHORTEST.multipliedBy(EXTENSION));
    }

    Duration longest() {
        return longest;
    }

    /** Runs an attempt, which has to enforce the limit that it is given. */
    <T> Mono<T> limit(Function<Duration, Mono<T>> attempt) {
        return Mono.defer(() -> {
            if (!extendedInUse.compareAndSet(false, true)) {
                return attempt.apply(usual);
            }
            Duration limit = extended;
            return Mono.using(() -> limit, attempt, used -> extendedInUse.set(false))
                    .doOnError(ConnectFailure::isTimeout, timeout -> extended = bounded(limit.multipliedBy(2)));
        });
    }

    /** Takes the lower estimate: a distant server makes both slow, while a passing pause affects only one. */
    void measured(Duration handshake, Duration roundTrip) {
        Duration needed = Collections.min(List.of(handshake, roundTrip.multipliedBy(HANDSHAKE_ROUND_TRIPS)));
        usual = bounded(needed.multipliedBy(2));
        extended = bounded(usual.multipliedBy(EXTENSION));
    }

    private Duration bounded(Duration limit) {
        return limit.compareTo(longest) > 0 ? longest : atLeastShortest(limit);
    }

    static Duration atLeastShortest(Duration limit) {
        return limit.compareTo(SHORTEST) < 0 ? SHORTEST : limit;
    }
}
