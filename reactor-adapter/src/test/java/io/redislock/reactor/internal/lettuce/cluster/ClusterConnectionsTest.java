package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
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
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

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
    void moveThatIsReadAfterClosingLeadsToNoFurtherConnection() {
        connect();
        StoreCommand<String> moved = answered();
        connections.close().block(Await.PATIENCE);

        connections.redirection("key", moved,
                "MOVED " + ClusterConnections.slotOf("key") + " localhost:" + CLUSTER.nodes().get(0).port());

        assertThatThrownBy(this::get).hasMessageContaining("closed");
    }

    @Test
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
        List<String> keys = IntStream.range(0, 4096).mapToObj(i -> "key:" + i).toList();

        keys.forEach(key -> connections.redirection(key, moved,
                "MOVED " + ClusterConnections.slotOf(key) + " localhost:" + CLUSTER.nodes().get(0).port()));

        Await.until("all are checked", () -> keys.stream().allMatch(key -> passes.stream().anyMatch(p -> p.test(key))));
        assertThat(passes).hasSizeLessThan(100);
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
