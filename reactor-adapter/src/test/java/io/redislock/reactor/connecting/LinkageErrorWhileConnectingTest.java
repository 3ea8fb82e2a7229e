package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.lettuce.ApplicationRedisClientSource;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Mono;

/** A method is missing that the check before connecting does not know of. */
@Tag("slow")
@Tag("versions")
class LinkageErrorWhileConnectingTest {

    enum Setup { OWN_ADDRESS, SEVERAL_ADDRESSES, SENTINEL, CLUSTER, REDLOCK, REPLACEABLE_CLIENT, FENCED_WRITES }

    private static final EmbeddedRedis REDIS = EmbeddedRedis.start();
    private static final EmbeddedRedis SENTINEL =
            EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + REDIS.port() + " 1");
    private static final RedisCluster CLUSTER = RedisCluster.start(1, 0);

    private final LinkageError missing = new NoSuchMethodError("of another version");
    private final List<Channel> channels = new CopyOnWriteArrayList<>();
    private final List<AbstractRedisClient> clients = new ArrayList<>();
    private final ClientResources resources = ClientResources.builder().nettyCustomizer(new NettyCustomizer() {
        @Override
        public void afterBootstrapInitialized(Bootstrap bootstrap) {
            if (broken) {
                throw missing;
            }
        }

        @Override
        public void afterChannelInitialized(Channel channel) {
            channels.add(channel);
        }
    }).build();
    private volatile boolean broken;

    @AfterEach
    void shutDown() {
        clients.forEach(AbstractRedisClient::shutdown);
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
    void connectingFailsWithThatCauseAndLeavesNoConnection(Setup setup) {
        Mono<?> connecting = connecting(setup);
        broken = true;

        Throwable failure = catchThrowable(() -> connecting.block(Await.PATIENCE));

        assertThat(failure).hasMessageContainingAll(missing.toString(), "Netty 4.2");
        if (setup == Setup.REDLOCK) { // Its servers report their failures only as text.
            assertThat(failure).isInstanceOf(RedisConnectionException.class);
        } else {
            assertThat(failure).isInstanceOf(IllegalStateException.class).rootCause().isSameAs(missing);
        }
        Await.until("all connections are closed", () -> channels.stream().noneMatch(Channel::isOpen));
    }

    private Mono<?> connecting(Setup setup) {
        RedisURI uri = RedisURI.create(REDIS.uri());
        return switch (setup) {
            case OWN_ADDRESS -> ReactiveRedisLocks.builder(client(uri)).connect();
            case SEVERAL_ADDRESSES -> ReactiveRedisLocks.builder(client(uri)).uris(uri, uri).connect();
            case SENTINEL -> ReactiveRedisLocks.builder(
                    client(RedisURI.Builder.sentinel("127.0.0.1", SENTINEL.port(), "main").build())).connect();
            case REDLOCK -> ReactiveRedisLocks.builder(List.of(client(uri), client(uri), client(uri))).connect();
            case FENCED_WRITES -> FencedWrites.connect(client(uri), uri);
            case REPLACEABLE_CLIENT -> {
                RedisClient client = client(uri);
                ReactiveRedisLocks.Builder builder = ReactiveRedisLocks.builder(client);
                ((ApplicationRedisClientSource.ClientSourceSetter) builder)
                        .useClientSource(new FixedSource(client, List.of()));
                yield builder.connect();
            }
            case CLUSTER -> {
                RedisClusterClient cluster = RedisClusterClient.create(resources, CLUSTER.uris().get(0));
                clients.add(cluster);
                cluster.getPartitions();
                yield ReactiveRedisLocks.builder(cluster).connect();
            }
        };
    }

    private RedisClient client(RedisURI uri) {
        RedisClient client = RedisClient.create(resources, uri);
        clients.add(client);
        return client;
    }

    private record FixedSource(AbstractRedisClient currentClient, List<RedisURI> uris)
            implements ApplicationRedisClientSource {
    }
}
