package io.redislock.reactor.connecting;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.SocketAddressResolver;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** A client that is shut down before the locks are closed. */
@Tag("slow")
@Tag("versions")
class ShutDownClientTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    @Test
    void clientWithItsOwnResourcesIsNamedAsTheCause() {
        RedisClient client = RedisClient.create(FIXTURE.server().uri());

        failsAsShutDown(FIXTURE.locks(client, builder -> builder), client::shutdown);
    }

    @Test
    void clientWithSharedResourcesIsNamedAsTheCause() {
        RedisClient client = RedisClient.create(FIXTURE.client().getResources(), FIXTURE.server().uri());

        failsAsShutDown(FIXTURE.locks(client, builder -> builder), client::shutdown);
    }

    @Test
    void clusterClientIsNamedAsTheCause() {
        try (RedisCluster cluster = RedisCluster.start(1, 0)) {
            RedisClusterClient client = RedisClusterClient.create(cluster.uris().get(0));
            ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT).build();

            failsAsShutDown(locks, client::shutdown);

            locks.close().onErrorComplete().block(Await.PATIENCE);
        }
    }

    private static void failsAsShutDown(ReactiveRedisLocks locks, Runnable shutdown) {
        String key = FIXTURE.freshKey();
        assertThat(locks.query(key).block(Await.PATIENCE)).isNull();

        shutdown.run();

        for (Mono<?> call : List.of(locks.acquire(key), locks.query(key), locks.release(key, "any"))) {
            assertThatThrownBy(() -> call.block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class)
                    .hasMessageContaining("the Redis client was shut down");
        }
    }

    @Test
    void isNotConnectedAgain() {
        FaultProxy proxy = FIXTURE.proxy();
        Queue<String> connects = new ConcurrentLinkedQueue<>();
        ClientResources resources = ClientResources.builder().socketAddressResolver(new SocketAddressResolver() {

            @Override
            public SocketAddress resolve(RedisURI uri) {
                connects.add(uri.getHost());
                return new InetSocketAddress(proxy.host(), proxy.port());
            }
        }).build();
        RedisClient client = RedisClient.create(resources, RedisURI.create("redis://shut-down"));
        RedisClient other = RedisClient.create(resources, RedisURI.create("redis://other"));
        try {
            ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
            ReactiveRedisLocks others = FIXTURE.locks(other, builder -> builder);
            connects.clear();

            client.shutdown();
            proxy.refuse(true);
            proxy.cut();

            Await.until("the other one has tried another connection",
                    () -> others.query("any").materialize().timeout(Duration.ofSeconds(1), Mono.empty())
                            .block(Await.PATIENCE) != null);
            assertThat(connects).contains("other").doesNotContain("shut-down");
            assertThatThrownBy(() -> locks.query("any").block(Await.PATIENCE)).hasMessageContaining("not sent");
        } finally {
            other.shutdown();
            resources.shutdown();
        }
    }
}
