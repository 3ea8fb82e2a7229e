package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Stands in for Lettuce's own reconnect, which would bypass the {@link PrimaryCheck}. Unlike the search, it returns to
 * the same URI, accepts a primary that rejects writes, and fails no calls when a try fails. After a brief outage
 * it tries only rarely, so that the search normally comes first.
 *
 * @param reopen opens a connection to the URI of a broken one; a cancelled one is closed
 * @param clientShutDown is needed because no connection is left that the shutdown would close
 */
record CheckedReconnect(
        Function<StatefulRedisConnection<String, String>, Mono<StatefulRedisConnection<String, String>>> reopen,
        BooleanSupplier clientShutDown) {

    /** Even the first try waits, or a server that keeps hanging up would get connections in a tight loop. */
    private static final Flux<Duration> PAUSES =
            Flux.just(50L, 100L, 200L, 400L, 800L).concatWith(Mono.just(5000L).repeat()).map(Duration::ofMillis);

    void start(StatefulRedisConnection<String, String> broken, Consumer<StatefulRedisConnection<String, String>> use,
            Mono<Void> until) {
        Mono<Void> attempt = reopen.apply(broken).doOnNext(use).onErrorComplete().then();
        PAUSES.takeWhile(pause -> !clientShutDown.getAsBoolean())
                .concatMap(pause -> TimeSource.SYSTEM.delay(pause).then(attempt))
                .takeUntilOther(until).subscribe();
    }
}
