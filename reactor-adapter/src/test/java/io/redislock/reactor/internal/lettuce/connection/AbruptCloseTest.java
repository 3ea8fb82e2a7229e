package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.TimeoutOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class AbruptCloseTest {

    /** After a reset the kernel sends nothing more, not even what was written before. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void resetsTheConnection(boolean timeouts) throws Exception {
        try (RedisServer redis = RedisServer.shared();
                ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            CompletableFuture<Void> requests = CompletableFuture.runAsync(() -> relay(listener, redis),
                        AbruptCloseTest::onItsOwnThread);
            RedisURI uri = RedisURI.create(redis.uri());
            uri.setHost("127.0.0.1");
            uri.setPort(listener.getLocalPort());
            RedisClient client = RedisClient.create(uri);
            client.setOptions(ClientOptions.builder().timeoutOptions(timeouts
                    ? TimeoutOptions.enabled(Duration.ofMinutes(1)) : TimeoutOptions.create()).build());
            try {
                StatefulRedisConnection<String, String> connection = client.connect();

                Sockets.closeAbruptly(connection);

                assertThatThrownBy(() -> requests.get(Await.PATIENCE.toSeconds(), SECONDS))
                        .hasRootCauseInstanceOf(SocketException.class).hasMessageContaining("reset");
            } finally {
                client.shutdown();
            }
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void closingTheLocksResetsOnlyAConnectionThatOwesReplies(boolean unanswered) throws Exception {
        try (EmbeddedRedis redis = EmbeddedRedis.start();
                ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                RedisClient client = RedisClient.create("redis://127.0.0.1:" + listener.getLocalPort())) {
            CompletableFuture<Void> requests = CompletableFuture.runAsync(() -> relay(listener, redis),
                    AbruptCloseTest::onItsOwnThread);
            ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT)
                    .closeTimeout(Duration.ZERO).build();
            locks.query("key").block(Await.PATIENCE);
            if (unanswered) {
                redis.pause();
                locks.acquire("key", LocksFixture.IMPATIENT).onErrorComplete().block(Await.PATIENCE);
            }

            locks.close().block(Await.PATIENCE);

            assertThat(requests.handle((ended, reset) -> reset != null).get(Await.PATIENCE.toSeconds(), SECONDS))
                    .isEqualTo(unanswered);
        }
    }

    /** Returns when the client has closed its connection, and throws when that was reset. */
    private static void relay(ServerSocket listener, RedisServer redis) {
        try (Socket client = listener.accept(); Socket server = new Socket(redis.host(), redis.port())) {
            CompletableFuture.runAsync(() -> copy(server, client), AbruptCloseTest::onItsOwnThread);
            copy(client, server);
        } catch (IOException e) {
            throw new IllegalStateException(e.toString(), e);
        }
    }

    /** The common pool of a machine with two processors may have but one. */
    private static void onItsOwnThread(Runnable task) {
        Thread thread = new Thread(task, "relay");
        thread.setDaemon(true);
        thread.start();
    }

    private static void copy(Socket from, Socket to) {
        try {
            InputStream in = from.getInputStream();
            OutputStream out = to.getOutputStream();
            in.transferTo(out);
        } catch (IOException e) {
            throw new IllegalStateException(e.toString(), e);
        }
    }
}
