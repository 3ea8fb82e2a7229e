package io.redislock.reactor.topology;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Callers that come at the same moment, and servers that answer late. */
@Tag("slow")
class RedlockTimingTest {

    private final RedlockServers servers = new RedlockServers(3);

    @AfterEach
    void close() {
        servers.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void exactlyOneOfSimultaneousCallersGetsAFreeLock(boolean oneIsDown) {
        LockOptions once = LocksFixture.PATIENT.noWait().commandTimeout(Duration.ofSeconds(10));
        List<ReactiveRedisLocks> all =
                Stream.generate(() -> servers.locks(builder -> builder.defaults(once))).limit(3).toList();
        if (oneIsDown) {
            servers.all.get(2).kill();
        }

        for (int round = 0; round < 100; round++) {
            String key = "job:" + round;
            assertThat(Flux.fromIterable(all).flatMap(locks -> locks.acquire(key)).count().block(Await.PATIENCE))
                    .as(key).isOne();
        }
    }

    @Test
    void pauseOfAllServersShorterThanTheTimeoutFailsNoCall() {
        ReactiveRedisLocks locks = servers.locks(builder ->
                builder.defaults(LocksFixture.PATIENT.commandTimeout(Duration.ofSeconds(8))));
        servers.clients().forEach(client -> client.connect().sync().clientPause(3000));

        assertThat(locks.withLock("k", lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
    }
}
