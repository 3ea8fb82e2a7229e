package io.redislock.reactor.threads;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.channel.EventLoop;
import io.netty.util.concurrent.EventExecutor;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The servers, event loops and locks of one test. Afterwards it frees the blocked threads, then closes the rest. */
final class ApplicationFixture implements BeforeEachCallback, AfterEachCallback {

    private final Deque<AutoCloseable> opened = new ArrayDeque<>();
    private final Deque<ThreadBlocker> blockers = new ArrayDeque<>();
    private final Set<EventExecutor> loops = new CopyOnWriteArraySet<>();
    private final Set<Channel> channels = new CopyOnWriteArraySet<>();
    private ClientResources resources;

    /** Two event loops are the fewest that Lettuce has, and every other new connection lands on a blocked one. */
    @Override
    public void beforeEach(ExtensionContext context) {
        resources = ClientResources.builder().ioThreadPoolSize(2).nettyCustomizer(new NettyCustomizer() {
            @Override
            public void afterChannelInitialized(Channel channel) {
                channels.add(channel);
                EventLoop loop = channel.eventLoop();
                loop.parent().forEach(loops::add);
            }
        }).build();
        opened.push(resources::shutdown);
    }

    <T extends AutoCloseable> T closeAfterTest(T resource) {
        opened.push(resource);
        return resource;
    }

    ThreadBlocker newBlocker() {
        blockers.push(new ThreadBlocker());
        return blockers.getFirst();
    }

    /** Known once something has connected. */
    Set<EventExecutor> loops() {
        return loops;
    }

    List<Channel> openChannels() {
        return channels.stream().filter(Channel::isActive).toList();
    }

    boolean isOnEventLoop() {
        return loops.stream().anyMatch(EventExecutor::inEventLoop);
    }

    EmbeddedRedis startServer() {
        return closeAfterTest(EmbeddedRedis.start());
    }

    /** Another process's view of the server: it shares no thread with the locks. */
    RedisCommands<String, String> rivalConnection(RedisServer server) {
        return closeAfterTest(RedisClient.create(server.uri())).connect().sync();
    }

    RedisClient client(String uri) {
        return closeAfterTest(RedisClient.create(resources, uri));
    }

    ReactiveRedisLocks.Builder builder(String uri) {
        return ReactiveRedisLocks.builder(client(uri)).defaults(LocksFixture.PATIENT);
    }

    /** Starts the servers. */
    ReactiveRedisLocks.Builder builder(Topology topology) {
        LockOptions patient = LocksFixture.PATIENT;
        return switch (topology) {
            case SINGLE -> builder(startServer().uri());
            case CLUSTER -> ReactiveRedisLocks.builder(
                    closeAfterTest(RedisClusterClient.create(resources,
                            closeAfterTest(RedisCluster.start(3, 0)).uris().get(0))))
                    .defaults(patient);
            case SENTINEL -> builder(closeAfterTest(Sentinels.watch(closeAfterTest(ReplicatedRedis.start(1)))).uri());
            case REDLOCK -> {
                List<RedisClient> clients = Stream.generate(() -> client(startServer().uri())).limit(3).toList();
                yield ReactiveRedisLocks.builder(clients).defaults(patient);
            }
            case REPLICA -> builder(closeAfterTest(ReplicatedRedis.start(1)).primary().uri())
                    .defaults(patient.replicas(1));
        };
    }

    /** Has used every server, so that classes are loaded and connections are open before a short lease begins. */
    ReactiveRedisLocks connectLocks(ReactiveRedisLocks.Builder builder) {
        ReactiveRedisLocks locks = builder.connect().block(Await.PATIENCE);
        opened.push(() -> locks.close().block(Await.PATIENCE));
        Flux.range(0, 16).flatMap(index -> locks.withLock("first:" + index, lock -> Mono.empty()))
                .blockLast(Await.PATIENCE);
        return locks;
    }

    @Override
    public void afterEach(ExtensionContext context) throws Exception {
        blockers.forEach(opened::push);
        while (!opened.isEmpty()) {
            opened.pop().close();
        }
    }
}
