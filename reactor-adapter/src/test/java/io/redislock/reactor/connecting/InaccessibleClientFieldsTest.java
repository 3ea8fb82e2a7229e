package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisChannelWriter;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.RedisCodec;
import io.lettuce.core.protocol.PushHandler;
import io.redislock.LockLoss;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.lang.reflect.Proxy;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Clients whose private fields are out of reach work, and one warning names what is lost. */
@Tag("slow")
@Tag("versions")
class InaccessibleClientFieldsTest {

    private static final String WARNING = "The locks cannot read";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final LoggedLines log = deployment.closeAfterTest(new LoggedLines());
    private final EmbeddedRedis redis = deployment.closeAfterTest(EmbeddedRedis.start());

    @Test
    void anOrdinaryClientGetsNoWarning() {
        Deployment.assertLockWorks(locks(RedisClient.create(redis.uri())), "key");
        Deployment.assertLockWorks(deployment.locks(RedisURI.create(redis.uri())), "key");

        assertThat(log.with(WARNING)).isEmpty();
    }

    @Test
    void aHiddenChannelIsWarnedOfAtConnect() {
        ReactiveRedisLocks locks = locks(new WithAnotherWriter(RedisURI.create(redis.uri())));

        assertThat(log.with(WARNING)).singleElement().asString().contains("DefaultEndpoint.channel", "not reset");
        Deployment.assertLockWorks(locks, "key");
    }

    @Test
    void aReplacedPrimaryIsLeftDespiteAHiddenChannel() {
        FaultProxy front = deployment.closeAfterTest(FaultProxy.to(sentinel(redis, 1)));
        WithAnotherWriter client =
                new WithAnotherWriter(RedisURI.Builder.sentinel(front.host(), front.port(), "main").build());
        ReactiveRedisLocks locks = locks(client);
        RedisLock held = locks.acquireOrFail("held").block(Await.PATIENCE);

        front.leadTo(sentinel(deployment.closeAfterTest(EmbeddedRedis.start()), 2));
        front.cut();

        assertThat(held.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED);
        assertThat(log.with(WARNING)).as("for all connections together").hasSize(1);
        locks.close().block(Await.PATIENCE);
        assertThat(client.listeners).isEmpty();
    }

    @Test
    void aReplacedPrimaryIsLeftDespiteListenersThatThrow() {
        FaultProxy front = deployment.closeAfterTest(FaultProxy.to(sentinel(redis, 1)));
        RedisClient client = RedisClient.create(RedisURI.Builder.sentinel(front.host(), front.port(), "main").build());
        for (int count = 0; count < 100; count++) { // Lettuce calls them in any order, until one throws
            client.addListener(new RedisConnectionStateListener() {

                @Override
                public void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress address) {
                    throw new IllegalStateException("a bug of the application");
                }
            });
        }
        RedisLock held = locks(client).acquireOrFail("held").block(Await.PATIENCE);

        front.leadTo(sentinel(deployment.closeAfterTest(EmbeddedRedis.start()), 2));
        front.cut();

        assertThat(held.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED);
    }

    @Test
    void aHiddenAddressIsWarnedOfAtConnect() {
        ReactiveRedisLocks locks = locks(new RedisClient() {

            @Override
            public <K, V> StatefulRedisConnection<K, V> connect(RedisCodec<K, V> codec) {
                return connect(codec, RedisURI.create(redis.uri()));
            }
        });

        assertThat(log.with(WARNING)).singleElement().asString().contains("redisURI", "Give the builder a uri");
        Deployment.assertLockWorks(locks, "key");
    }

    private ReactiveRedisLocks locks(RedisClient client) {
        return deployment.locks(ReactiveRedisLocks.builder(deployment.closeAfterTest(client)));
    }

    private EmbeddedRedis sentinel(EmbeddedRedis named, int epoch) {
        return deployment.closeAfterTest(EmbeddedRedis.start("sentinel monitor main " + named.host() + " "
                + named.port() + " 2",
                "sentinel config-epoch main " + epoch));
    }

    /** Like a Lettuce that has one more writer around its endpoint. */
    private static final class WithAnotherWriter extends RedisClient {

        final Set<RedisConnectionStateListener> listeners = ConcurrentHashMap.newKeySet();

        WithAnotherWriter(RedisURI uri) {
            super(null, uri);
        }

        @Override
        protected <K, V> StatefulRedisConnectionImpl<K, V> newStatefulRedisConnection(RedisChannelWriter writer,
                PushHandler pushes, RedisCodec<K, V> codec, Duration timeout) {
            Object outer = Proxy.newProxyInstance(getClass().getClassLoader(),
                    new Class<?>[] {RedisChannelWriter.class}, (proxy, method, args) -> method.invoke(writer, args));
            return super.newStatefulRedisConnection((RedisChannelWriter) outer, pushes, codec, timeout);
        }

        @Override
        public void addListener(RedisConnectionStateListener listener) {
            listeners.add(listener);
            super.addListener(listener);
        }

        @Override
        public void removeListener(RedisConnectionStateListener listener) {
            listeners.remove(listener);
            super.removeListener(listener);
        }
    }
}
