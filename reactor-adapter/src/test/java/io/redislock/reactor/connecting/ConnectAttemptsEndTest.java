package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.bootstrap.Bootstrap;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Mono;

/** Connecting fails where Lettuce or Reactor would leave it without an outcome. */
@Tag("slow")
@Tag("versions")
class ConnectAttemptsEndTest {

    enum ConnectionSetup { OWN_ADDRESS, GIVEN_ADDRESS, SEVERAL_ADDRESSES, SENTINELS, CLUSTER, FENCED_WRITES }

    private static final EmbeddedRedis REDIS = EmbeddedRedis.start();
    private static final EmbeddedRedis SENTINEL =
            EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + REDIS.port() + " 1");
    private static final RedisCluster CLUSTER = RedisCluster.start(1, 0);

    private final CompletableFuture<Thread> reached = new CompletableFuture<>();
    private final CompletableFuture<Void> opened = new CompletableFuture<>();
    private volatile Runnable whileConnecting = () -> {
        reached.complete(Thread.currentThread());
        opened.join();
    };
    private final ClientResources resources = ClientResources.builder().nettyCustomizer(new NettyCustomizer() {

        @Override
        public void afterBootstrapInitialized(Bootstrap bootstrap) {
            if (Thread.currentThread().getName().startsWith("redislock-connect")) {
                whileConnecting.run();
            }
        }
    }).build();
    private AbstractRedisClient client;

    @AfterEach
    void shutDown() {
        opened.complete(null);
        client.shutdown();
        resources.shutdown();
    }

    @AfterAll
    static void stopServers() {
        SENTINEL.close();
        REDIS.close();
        CLUSTER.close();
    }

    @ParameterizedTest
    @EnumSource
    void whenTheClientIsShutDown(ConnectionSetup way) {
        CompletableFuture<?> attempt = connecting(way).toFuture();
        assertThat(reached).succeedsWithin(Await.PATIENCE);

        client.shutdown();
        opened.complete(null);

        assertThat(attempt).failsWithin(Await.PATIENCE).withThrowableOfType(ExecutionException.class);
        Await.until("its thread has left Lettuce", () -> Stream.of(reached.join().getStackTrace())
                .noneMatch(frame -> frame.getClassName().startsWith("io.lettuce")));
    }

    @ParameterizedTest
    @EnumSource
    void whenOnlyTheResourcesAreShutDown(ConnectionSetup way) {
        CompletableFuture<?> attempt = connecting(way).toFuture();
        assertThat(reached).succeedsWithin(Await.PATIENCE);

        resources.shutdown().syncUninterruptibly();
        opened.complete(null);

        assertThat(attempt).failsWithin(Await.PATIENCE).withThrowableOfType(ExecutionException.class);
    }

    /** As with Lettuce 7 on Netty 4.1. */
    @ParameterizedTest
    @EnumSource
    void whenAClassIsMissing(ConnectionSetup way) {
        whileConnecting = () -> {
            throw new NoClassDefFoundError("io/netty/channel/MultiThreadIoEventLoopGroup");
        };

        assertThat(connecting(way).toFuture()).failsWithin(Await.PATIENCE).withThrowableOfType(ExecutionException.class)
                .withMessageContainingAll("MultiThreadIoEventLoopGroup", "Netty 4.2", "Lettuce 6.6");
    }

    private Mono<?> connecting(ConnectionSetup way) {
        RedisURI uri = RedisURI.create(REDIS.uri());
        return switch (way) {
            case OWN_ADDRESS -> ReactiveRedisLocks.builder(standalone(uri)).connect();
            case GIVEN_ADDRESS -> ReactiveRedisLocks.connect(standalone(uri), uri);
            case SEVERAL_ADDRESSES -> ReactiveRedisLocks.builder(standalone(uri)).uris(uri, uri).connect();
            case SENTINELS -> ReactiveRedisLocks.builder(standalone(RedisURI.Builder
                    .sentinel("127.0.0.1", SENTINEL.port(), "main").withSentinel("localhost", SENTINEL.port())
                    .build())).connect();
            case FENCED_WRITES -> FencedWrites.connect(standalone(uri), uri);
            case CLUSTER -> {
                RedisClusterClient cluster =
                        RedisClusterClient.create(resources, List.of(RedisURI.create(CLUSTER.nodes().get(0).uri())));
                client = cluster;
                yield ReactiveRedisLocks.builder(cluster).connect();
            }
        };
    }

    private RedisClient standalone(RedisURI uri) {
        RedisClient standalone = RedisClient.create(resources, uri);
        client = standalone;
        return standalone;
    }
}
