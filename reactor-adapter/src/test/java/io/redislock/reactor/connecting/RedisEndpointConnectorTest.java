package io.redislock.reactor.connecting;

import io.lettuce.core.RedisBusyException;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.StatefulConnection;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.sentinel.SentinelConnection;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

/** An attempt fails with its real cause, whether or not the ACL covers the key of the probe. */
class RedisEndpointConnectorTest {

    private final EmbeddedRedis server = EmbeddedRedis.start("user default on nopass ~app:* +@all", "lua-time-limit 1");
    private final RedisClient client = RedisClient.create(server.uri());
    private final RedisEndpointConnector endpoint = new RedisEndpointConnector(client,
            RedisURI.create(server.uri() + "?timeout=2s"));

    @AfterEach
    void stop() {
        client.shutdown();
        server.kill();
        server.close();
    }

    @Test
    void sentinelsKeepTheirOwnTlsSettings() {
        RedisURI uri = RedisURI.create("rediss-sentinel://localhost#main");
        uri.getSentinels().get(0).setSsl(false);

        RedisURI sentinel = SentinelConnection.buildSentinelUri(uri, uri.getSentinels().get(0), Duration.ofSeconds(2));

        assertThat(sentinel.isSsl()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"app:unused", "forbidden"})
    @Tag("thorough")
    void serverThatPausesWritesTimesOut(String key) {
        client.connect().sync().dispatch(CommandType.CLIENT, new StatusOutput<>(StringCodec.UTF8),
                new CommandArgs<>(StringCodec.UTF8).add("PAUSE").add(60_000).add("WRITE"));

        assertThatThrownBy(() -> endpoint.connectToPrimary(key).block(Await.PATIENCE))
                .matches(ConnectFailures::isTimeout).hasMessageContaining(Integer.toString(server.port()));
    }

    @Test
    @Tag("thorough")
    void furtherConnectionsReachADistantServerDuringAReconnect() {
        try (FaultProxy proxy = FaultProxy.to(server)) {
            proxy.delayReplies(Duration.ofMillis(1100)); // The handshake outlasts the usual timeout of 2 s.
            RedisEndpointConnector distant = new RedisEndpointConnector(client, RedisURI.create(proxy.uri()));

            List<Boolean> open = Flux.just(distant, distant.forWait(), distant.forPubSub())
                    .flatMap(connector -> connector.connectToPrimary("app:unused"))
                    .map(StatefulConnection::isOpen)
                    .collectList()
                    .block(Await.PATIENCE);

            assertThat(open).containsExactly(true, true, true);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"app:unused", "forbidden"})
    void busyServerFailsTheAttempt(String key) {
        RedisCommands<String, String> other = client.connect().sync();
        client.connect().async().eval("while true do end", ScriptOutputType.INTEGER);
        Await.until("the script runs", () -> catchThrowable(() -> other.get("app:any")) != null);

        assertThatThrownBy(() -> endpoint.connectToPrimary(key).block(Await.PATIENCE))
                .hasRootCauseInstanceOf(RedisBusyException.class);
    }
}
