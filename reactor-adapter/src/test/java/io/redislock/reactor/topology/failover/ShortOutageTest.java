package io.redislock.reactor.topology.failover;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisURI;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Acquisitions that begin in a short outage wait for Redis, even if an attempt to connect has already failed. */
@Tag("slow")
class ShortOutageTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @ParameterizedTest
    @ValueSource(strings = {"lock", "take", "flight"})
    void burstSucceedsAfterTheHoldBack(String kind) {
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start())));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        assertThat(burst(locks, kind, "warm-up")).succeedsWithin(PATIENCE);
        proxy.refuse(true);
        proxy.cut();
        awaitFailedConnect(locks, "probe");

        CompletableFuture<List<Boolean>> calls = burst(locks, kind, "key");
        proxy.refuse(false);

        assertThat(calls).succeedsWithin(PATIENCE)
                .satisfies(results -> assertThat(results).hasSize(1000).containsOnly(true));
    }

    @Test
    void callOnAClusterWaitsForItsRestartingNode() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 0));
        ReactiveRedisLocks locks = deployment.locks(cluster);
        Deployment.assertLockWorks(locks, "key");
        EmbeddedRedis node = cluster.masterOf("key");
        node.kill();
        awaitFailedConnect(locks, "key");

        CompletableFuture<Boolean> call = locks.withLock("key", lock -> Mono.just(true)).toFuture();
        node.restart();

        assertThat(call).succeedsWithin(PATIENCE).isEqualTo(true);
    }

    /** Their command timeout would have them wait for a minute. */
    @Test
    void laterCallsOfALongOutageAreRefused() {
        EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(server.uri()));
        server.kill();
        awaitFailedConnect(locks, "probe");

        Mono<?> later = Mono.delay(Duration.ofSeconds(2)).then(locks.acquire("key"));

        assertThat(later.toFuture()).failsWithin(PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockUnavailableException.class).withMessageContaining("Connection refused");
    }

    private static CompletableFuture<List<Boolean>> burst(ReactiveRedisLocks locks, String kind, String prefix) {
        return Flux.range(0, 1000).map(call -> prefix + call).flatMap(key -> switch (kind) {
            case "lock" -> locks.withLock(key, lock -> Mono.just(true));
            case "take" -> locks.take(key, "ours", PATIENCE);
            default -> locks.singleFlight(key, Mono.<Boolean>empty(), lock -> Mono.just(true));
        }, 1000).collectList().toFuture();
    }

    private static void awaitFailedConnect(ReactiveRedisLocks locks, String key) {
        Await.until("a connect has failed", () -> locks.query(key).thenReturn(false)
                .onErrorResume(failure -> Mono.just(failure.getMessage().contains("cannot be reached")))
                .timeout(Duration.ofMillis(100), Mono.just(false)).block(PATIENCE));
    }
}
