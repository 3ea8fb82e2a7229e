package io.redislock.reactor.cancelling;

import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** A timeout so short that its timer races with the sending: what is called without effect had none. */
@Tag("slow")
class TinyTimeoutTest {

    private static final int ROUNDS = Rounds.of(1_000);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    @ParameterizedTest
    @ValueSource(longs = {1, 10_000, 50_000, 200_000})
    void knownOutcomeIsTrue(long nanos) {
        ReactiveRedisLocks hasty = FIXTURE.locks(builder -> builder
                .defaults(LocksFixture.PATIENT.commandTimeout(Duration.ofNanos(nanos))));
        for (int round = 0; round < ROUNDS; round++) {
            String key = FIXTURE.freshKey();
            FIXTURE.put(key, "ours", Duration.ofSeconds(60));

            Boolean withoutEffect = hasty.release(key, "ours").map(released -> false)
                    .onErrorResume(LockUnavailableException.class, failure -> Mono.just(!failure.outcomeUnknown()))
                    .block(Await.PATIENCE);
            // On the same connection, so what was sent before has run.
            hasty.acquire(key + ":after", LocksFixture.PATIENT).flatMap(RedisLock::release).block(Await.PATIENCE);

            if (withoutEffect) {
                assertThat(FIXTURE.exists(key)).as("the key of round %s", round).isTrue();
            }
        }
    }
}
