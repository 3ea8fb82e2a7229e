package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnectionTest;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class ClusterConnectionsTest {

    @AutoClose
    private static final RedisCluster CLUSTER = RedisCluster.start(1, 0);

    private final RedisClusterClient client = RedisClusterClient.create(CLUSTER.uris().get(0));
    private ClusterConnections connections;

    @AfterEach
    void close() {
        connections.close().block(Await.PATIENCE);
        client.shutdown();
    }

    /** The client has not heard of a failover yet. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void masterThatWasReplacedBeforeConnectingIsLeft() {
        try (FaultProxy gone = FaultProxy.to(CLUSTER.nodes().get(0))) {
            gone.refuse(true);
            client.getPartitions().getPartition(0).setUri(RedisURI.create(gone.uri()));

            connect();

            assertThat(get()).isEmpty();
        }
    }

    /** The answer was read together with another, whose subscriber closes the connections. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void moveThatIsReadAfterClosingLeadsToNoFurtherConnection() {
        connect();
        StoreCommand<String> moved = answered();
        PrimaryConnection from = connections.to("key");
        connections.close().block(Await.PATIENCE);

        connections.redirection("key", from, moved,
                "MOVED " + ClusterConnections.slotOf("key") + " localhost:" + CLUSTER.nodes().get(0).port());

        assertThatThrownBy(this::get).hasMessageContaining("closed");
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void burstOfRedirectsSharesItsPassesOverTheLocks() {
        connect();
        Queue<Predicate<String>> passes = new ConcurrentLinkedQueue<>();
        connections.watch(new KeyWatcher() {
            @Override
            public void changed(String key) {
                // no key is read
            }

            @Override
            public void mayHaveChanged(Predicate<String> keys) {
                passes.add(keys);
            }

            @Override
            public void unwatched(Predicate<String> keys) {
                // only on closing
            }
        });
        Await.until("tracking is on", () -> passes.poll() != null);
        StoreCommand<String> moved = answered();
        PrimaryConnection from = connections.to("key");
        List<String> keys = IntStream.range(0, 4096).mapToObj(i -> "key:" + i).toList();

        keys.forEach(key -> connections.redirection(key, from, moved,
                "MOVED " + ClusterConnections.slotOf(key) + " localhost:" + CLUSTER.nodes().get(0).port()));

        Await.until("all are checked", () -> keys.stream().allMatch(key -> passes.stream().anyMatch(p -> p.test(key))));
        assertThat(passes).hasSizeLessThan(100);
    }

    /** Each try requests a refresh. Neither handshake ends, of the master or of the other known node. */
    @Test
    @Tag("slow")
    void refreshesDuringAReconnectDoNotPileUpHandshakes() {
        try (FaultProxy master = FaultProxy.to(CLUSTER.nodes().get(0));
                FaultProxy seed = FaultProxy.to(CLUSTER.nodes().get(0));
                RedisClusterClient seeded = RedisClusterClient.create(seed.uri())) {
            seeded.getPartitions().getPartition(0).setUri(RedisURI.create(master.uri()));
            long before = seed.accepted();
            seed.blackhole(true);
            master.blackhole(true);
            AtomicInteger tries = new AtomicInteger();
            connections = new ClusterConnections(new SlotMap(List.copyOf(seeded.getPartitions())),
                    new ClusterTopologyReader(seeded, ClusterTopologyReader.createNodeClient(seeded)), "",
                    endpoint -> Mono.<StatefulRedisConnection<String, String>>never()
                            .doOnSubscribe(each -> tries.incrementAndGet()));

            new StoreCall<>(connections, StoreRequest.get("key"), value -> value, Await.PATIENCE).onErrorComplete()
                    .subscribe();
            Await.until("four tries have begun", () -> tries.get() >= 4 && seed.accepted() > before);

            assertThat(master.accepted()).isZero();
            assertThat(seed.accepted() - before).isOne();
            connections.close().block(Await.PATIENCE);
        }
    }

    private void connect() {
        connections = (ClusterConnections) new OwnClusterConnections(client, "").connecting(opened -> { })
                .block(Await.PATIENCE);
    }

    private StoreCommand<String> answered() {
        StoreCommand<String> ping = PrimaryConnectionTest.ping();
        connections.to("key").send(ping);
        Await.until("it is answered", ping::isDone);
        return ping;
    }

    private Optional<String> get() {
        return new StoreCall<>(connections, StoreRequest.get("key"), value -> value, Await.PATIENCE)
                .block(Await.PATIENCE).reply();
    }
}
