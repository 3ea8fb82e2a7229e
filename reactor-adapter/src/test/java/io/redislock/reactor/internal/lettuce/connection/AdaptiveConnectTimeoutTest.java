package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisCommandTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

class AdaptiveConnectTimeoutTest {

    private final AdaptiveConnectTimeout timeout = new AdaptiveConnectTimeout(Duration.ofSeconds(20));

    @Test
    void extendedLimitDoublesUpToTheConfiguredOne() {
        List<Long> seconds = new ArrayList<>();

        timeout.runAttemptWithChosenTimeout(limit -> {
            seconds.add(limit.toSeconds());
            return Mono.error(new RedisCommandTimeoutException());
        }).retry(3).onErrorComplete().block();

        assertThat(seconds).containsExactly(8L, 16L, 20L, 20L);
    }

    @ParameterizedTest
    @CsvSource({"5, 1, 2000", "2100, 700, 4200", "7000, 1, 2000", "5, 7000, 2000"})
    void usualLimitFollowsDistanceButNotAPause(long handshake, long roundTrip, long expected) {
        timeout.adaptToLatency(Duration.ofMillis(handshake), Duration.ofMillis(roundTrip));
        timeout.runAttemptWithChosenTimeout(extended -> Mono.never()).subscribe();

        assertThat(timeout.runAttemptWithChosenTimeout(Mono::just).block()).hasMillis(expected);
    }

    @ParameterizedTest
    @CsvSource({"5, 1, 12", "2100, 700, 12", "3000, 1, 0"})
    void extraAttemptsFollowAPromptOrDistantHandshakeButNotAQueuedOne(long handshake, long roundTrip, long expected) {
        Mono<Long> made = timeout.runAttempt(AdaptiveConnectTimeout.Choice.EXTRA, Mono::just).repeat(100).count();
        assertThat(made.block()).isEqualTo(12);
        assertThat(made.block()).isZero();
        timeout.adaptToLatency(Duration.ofMillis(5), Duration.ofMillis(1));

        timeout.adaptToLatency(Duration.ofMillis(handshake), Duration.ofMillis(roundTrip));

        assertThat(made.block()).isEqualTo(expected);
    }
}
