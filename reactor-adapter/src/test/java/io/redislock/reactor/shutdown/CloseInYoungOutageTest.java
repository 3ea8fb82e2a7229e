package io.redislock.reactor.shutdown;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

/** Closing does not wait for the attempts that wait for a connection. Both timeouts outlast the test's patience. */
class CloseInYoungOutageTest {

    private static final Duration LONG = Duration.ofMinutes(2);
    private static final String TAG = "{young outage}";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    void onOneServer() {
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(RedisServer.shared()));
        RedisClient client = deployment.closeAfterTest(RedisClient.create(proxy.uri()));

        assertCloseEnds(ReactiveRedisLocks.builder(client), () -> {
            proxy.refuse(true);
            proxy.cut();
        });
    }

    @Test
    @Tag("slow")
    void onACluster() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0));
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(cluster.uris().get(0)));

        assertCloseEnds(ReactiveRedisLocks.builder(client), () -> cluster.masterOf(TAG).close());
    }

    private void assertCloseEnds(ReactiveRedisLocks.Builder builder, Runnable outage) {
        ReactiveRedisLocks locks = deployment.locks(builder.closeTimeout(LONG));
        LockOptions options = locks.defaults().commandTimeout(LONG);
        locks.query(TAG).block(PATIENCE);
        outage.run();
        Await.until("the outage is known", () -> locks.query(TAG).thenReturn(false).onErrorReturn(true)
                .timeout(Duration.ofMillis(20), Mono.just(false)).block(PATIENCE));
        List<CompletableFuture<?>> calls = Stream.<Mono<?>>of(locks.withLock(TAG + "plain", options, Mono::just),
                        locks.acquire(TAG + "fenced", options.fenced()),
                        locks.acquire(TAG + "read", options.readLock()),
                        locks.acquire(TAG + "permit", options.permits(2)),
                        locks.singleFlight(TAG + "flight", options, Mono.empty(), Mono::just),
                        locks.take(TAG + "taken", "ours", LONG))
                .<CompletableFuture<?>>map(Mono::toFuture).toList();
        locks.acquire(TAG + "cancelled", options).onErrorComplete().subscribe().dispose();

        assertThat(locks.close().toFuture()).succeedsWithin(PATIENCE);

        assertThat(calls).allSatisfy(call -> assertThat(call).failsWithin(PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockUnavailableException.class));
    }
}
