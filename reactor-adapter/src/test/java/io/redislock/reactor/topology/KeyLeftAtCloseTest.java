package io.redislock.reactor.topology;

import io.lettuce.core.RedisClient;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;

import static org.assertj.core.api.Assertions.assertThat;

/** An instance closes under Reactor's own {@code usingWhen}, disposes of it too late, and restarts. */
@Tag("slow")
class KeyLeftAtCloseTest {

    private static final LockOptions PLAIN = LockOptions.defaults();
    private static final Map<String, LockOptions> KINDS = Map.of("plain", PLAIN, "read", PLAIN.readLock(),
            "permit", PLAIN.permits(1), "long", PLAIN.expiry(Duration.ofHours(1)).fenced());

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    void onOneServer() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start());
        RedisClient client = deployment.closeAfterTest(RedisClient.create(server.uri()));

        assertNextInstanceGetsTheKeys(() -> ReactiveRedisLocks.builder(client), KINDS);
    }

    @Test
    void onACluster() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0));
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(cluster.uris().get(0)));

        assertNextInstanceGetsTheKeys(() -> ReactiveRedisLocks.builder(client), KINDS);
    }

    @Test
    void withRedlock() {
        List<RedisClient> clients = deployment.closeAfterTest(new RedlockServers(3)).clients();

        assertNextInstanceGetsTheKeys(() -> ReactiveRedisLocks.builder(clients), Map.of("plain", PLAIN));
    }

    private void assertNextInstanceGetsTheKeys(Supplier<ReactiveRedisLocks.Builder> builder,
            Map<String, LockOptions> kinds) {
        ReactiveRedisLocks first = deployment.locks(builder.get().drainTimeout(Duration.ZERO)
                .closeTimeout(Duration.ofMillis(200)));
        ReactiveRedisLocks next = deployment.locks(builder.get());
        AtomicInteger begun = new AtomicInteger();
        Disposable pipelines = Flux.fromIterable(kinds.keySet()).flatMap(key -> Flux.usingWhen(
                first.acquire(key, kinds.get(key)), lock -> Flux.never().doFirst(begun::incrementAndGet),
                RedisLock::release)).subscribe();
        Await.until("all work runs", () -> begun.get() == kinds.size());

        first.close().block(Await.PATIENCE);
        pipelines.dispose();

        assertThat(kinds.keySet()).allMatch(key -> next.inspect(key).block(Await.PATIENCE).isHeld());
        assertThat(Flux.fromIterable(kinds.keySet())
                .flatMap(key -> next.acquire(key, kinds.get(key).isReadLock() ? PLAIN : kinds.get(key)))
                .map(RedisLock::key).collectList().block(Await.PATIENCE)).hasSameElementsAs(kinds.keySet());
    }
}
