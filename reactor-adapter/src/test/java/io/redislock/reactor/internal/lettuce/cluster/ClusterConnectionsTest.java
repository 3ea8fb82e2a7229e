package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Primary;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnectionTest;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class ClusterConnectionsTest {

    private final RedisClient client = RedisClient.create(RedisServer.shared().uri());
    private final Primary master = new Primary("new:1", client.connect(StringCodec.UTF8));
    private final ClusterConnections connections =
            new ClusterConnections(slot -> "old:1", new OneMaster(), client.getOptions());

    @AfterEach
    void close() {
        connections.close().block();
    }

    /** The client has not heard of a failover yet. */
    @Test
    void connectingDoesNotWaitForAMasterThatWasReplaced() {
        connections.connect().block(Duration.ofSeconds(4)); // by itself it gives up after five

        assertThat(connections.to("key").isConnected()).isTrue();
    }

    /** The answer was read together with another, whose subscriber closes the connections. */
    @Test
    void moveThatIsReadAfterClosingLeadsToNoFurtherConnection() {
        connections.connect().block(Await.PATIENCE);
        StoreCommand<String> moved = PrimaryConnectionTest.ping();
        connections.to("key").send(moved);
        Await.until("it is answered", moved::isDone);
        connections.close().block(Await.PATIENCE);

        connections.redirection("key", moved, "MOVED " + ClusterConnections.slotOf("key") + " late:1");

        assertThatThrownBy(() -> new StoreCall<>(connections, StoreRequest.ping("key"), reply -> reply, Await.PATIENCE)
                .block(Await.PATIENCE)).hasMessageContaining("closed");
    }

    private final class OneMaster implements ClusterConnections.Masters {

        @Override
        public Mono<Primary> of(int slot, List<String> addresses) {
            return Mono.just(master);
        }

        @Override
        public Mono<StatefulRedisConnection<String, String>> at(String address) {
            return Mono.never();
        }

        @Override
        public String unusedKey(int slot) {
            return "unused";
        }

        @Override
        public Mono<Void> close() {
            return Mono.fromFuture(client::shutdownAsync);
        }
    }
}
