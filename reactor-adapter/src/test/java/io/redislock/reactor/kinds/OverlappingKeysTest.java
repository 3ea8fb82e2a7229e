package io.redislock.reactor.kinds;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Two instances ask at the same moment for keys of which only the first differs. */
@Tag("slow")
class OverlappingKeysTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private static final int ROUNDS = 60;

    static Stream<LockOptions> optionsThatCannotWait() {
        LockOptions options = LocksFixture.PATIENT;
        return Stream.of(options.noWait(), options.retry(0, Duration.ofSeconds(1)),
                options.waitAtMost(Duration.ofNanos(1)), options.waitAtMost(Duration.ofMillis(1)));
    }

    @ParameterizedTest
    @MethodSource("optionsThatCannotWait")
    void oneOfTwoCallsThatCannotWaitWins(LockOptions options) {
        ReactiveRedisLocks other = FIXTURE.locks(builder -> builder);
        for (int round = 0; round < ROUNDS; round++) {
            String prefix = FIXTURE.freshKey();

            List<?> winners = Flux.merge(call(FIXTURE.locks(), prefix, "a", options), call(other, prefix, "b", options))
                    .collectList().block(PATIENCE);

            assertThat(winners).as("winners of round %d", round).isNotEmpty();
        }
    }

    private static Mono<String> call(ReactiveRedisLocks locks, String prefix, String first, LockOptions options) {
        List<String> keys = Stream.concat(Stream.of(first), IntStream.range(0, 20).mapToObj(i -> "shared:" + i))
                .map(prefix::concat).toList();
        return locks.withLocks(keys, options, held -> Mono.just(first)).onErrorComplete(LockNotAcquiredException.class);
    }
}
