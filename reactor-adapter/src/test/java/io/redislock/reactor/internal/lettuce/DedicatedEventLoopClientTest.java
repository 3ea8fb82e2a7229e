package io.redislock.reactor.internal.lettuce;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisChannelWriter;
import io.lettuce.core.RedisClient;
import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.event.command.CommandListener;
import io.lettuce.core.event.command.CommandStartedEvent;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.lettuce.core.resource.Transports;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.EventLoopGroup;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.lang.reflect.Field;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DedicatedEventLoopClientTest {

    private final List<Bootstrap> bootstraps = new CopyOnWriteArrayList<>();
    private final List<Channel> channels = new CopyOnWriteArrayList<>();
    private final ClientResources resources = ClientResources.builder().nettyCustomizer(new NettyCustomizer() {

        @Override
        public void afterBootstrapInitialized(Bootstrap bootstrap) {
            bootstraps.add(bootstrap);
        }

        @Override
        public void afterChannelInitialized(Channel channel) {
            channels.add(channel);
        }
    }).build();
    private final RedisServer redis = RedisServer.shared();
    private final RedisClient origin = RedisClient.create(resources, redis.uri());
    private final RedisClient derived = DedicatedEventLoopClient.of(origin);

    @AfterEach
    void end() {
        derived.shutdown();
        origin.shutdown();
        resources.shutdown();
        redis.close();
    }

    @Test
    void laterOptionsApplyToTheHandshakeToo() {
        origin.setOptions(ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());

        var connection = (StatefulRedisConnectionImpl<String, String>) derived.connect();

        assertThat(connection.getOptions()).isSameAs(origin.getOptions());
        assertThat(connection.getConnectionState().getNegotiatedProtocolVersion()).isEqualTo(ProtocolVersion.RESP2);
    }

    @Test
    void aNewConnectionHasTheCurrentCommandListeners() {
        List<String> seen = new CopyOnWriteArrayList<>();
        CommandListener listener = new CommandListener() {

            @Override
            public void commandStarted(CommandStartedEvent event) {
                seen.add(event.getCommand().getType().toString());
            }
        };

        origin.addListener(listener);
        derived.connect().sync().ping();
        origin.removeListener(listener);
        derived.connect().sync().echo("unseen");

        assertThat(seen).containsExactly("PING");
    }

    @Test
    void theApplicationsCustomizerIsCalled() {
        derived.connect();

        assertThat(bootstraps).hasSize(1);
        assertThat(channels).hasSize(1);
    }

    @Test
    void eachSocketIsKnownDespiteAnotherWriterAroundTheEndpoint() throws Exception {
        StatefulRedisConnection<String, String> connection = derived.connect();
        Field writer = accessible(RedisChannelHandler.class, "channelWriter");
        Object inner = writer.get(connection);
        writer.set(connection, Proxy.newProxyInstance(getClass().getClassLoader(),
                new Class<?>[] {RedisChannelWriter.class}, (proxy, method, args) -> method.invoke(inner, args)));
        assertThat(HiddenField.channelOf(connection)).isSameAs(channels.get(0));

        channels.get(0).close();
        Await.until("it has reconnected", () -> channels.size() == 2 && connection.isOpen());
        assertThat(HiddenField.channelOf(connection)).isSameAs(channels.get(1));

        connection.close();
        Await.until("the socket is forgotten", () -> HiddenField.channelOf(connection) == null);
    }

    @ParameterizedTest
    @ValueSource(strings = {"shutdown", "closeableResources", "commandListeners"})
    void aFieldThatIsNotNeededToConnectIsWarnedOfOnce(String name) throws Exception {
        Field field = accessible(AbstractRedisClient.class, name);
        Object value = field.get(origin);
        field.set(origin, null);
        try (LoggedLines log = new LoggedLines(); RedisClient first = DedicatedEventLoopClient.of(origin);
                RedisClient second = DedicatedEventLoopClient.of(origin)) {
            assertThat(List.of(first, second)).allMatch(client -> client.connect().sync().ping().equals("PONG"));
            assertThat(log.with("The locks cannot read")).singleElement().asString().contains(name);
        } finally {
            field.set(origin, value);
        }
    }

    @Test
    void shutdownEndsTheEventLoopsThatAreJustBeingCreated() throws InterruptedException {
        AtomicReference<Thread> stopper = new AtomicReference<>();
        var loops = new DedicatedEventLoopClient.EventLoops(2, pool -> {
            stopper.get().start();
            Await.until("the shutdown waits or has ended", () -> stopper.get().getState() != Thread.State.RUNNABLE);
            return new DefaultThreadFactory(pool, true);
        });
        stopper.set(new Thread(() -> loops.shutdown(0, 1, TimeUnit.SECONDS)));

        EventLoopGroup group = loops.allocate(Transports.eventLoopGroupClass());

        stopper.get().join(Await.PATIENCE.toMillis());
        assertThat(group.isShuttingDown()).isTrue();
    }

    private static Field accessible(Class<?> type, String name) throws NoSuchFieldException {
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
