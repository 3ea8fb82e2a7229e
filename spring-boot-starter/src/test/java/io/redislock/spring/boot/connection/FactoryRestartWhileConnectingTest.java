package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.redislock.spring.boot.Contexts;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

import io.lettuce.core.RedisClient;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.bootstrap.Bootstrap;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisConfiguration;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.RedisStaticMasterReplicaConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** The factory stops after an attempt to connect has chosen its event loops. Lettuce never ends such an attempt. */
@SuppressWarnings("deprecation") // setPassword serves every topology
@Tag("slow")
class FactoryRestartWhileConnectingTest {

    enum Topology { STANDALONE, SENTINEL, CLUSTER, STATIC }

    private final Gate gate = new Gate();
    private final ClientResources resources = ClientResources.builder().nettyCustomizer(gate).build();
    private final List<AutoCloseable> servers = new ArrayList<>();

    @AfterEach
    void end() throws Exception {
        gate.opened.complete(null);
        resources.shutdown();
        for (AutoCloseable server : servers) {
            server.close();
        }
    }

    @ParameterizedTest
    @EnumSource
    void locksThatNeverReachedRedisTryAgain(Topology topology) {
        application(topology, "wrong").withPropertyValues("redislock.fail-fast=false").run(context -> {
            gate.armed.set(true);

            restartDuringTheAttempt(context.getBean(LettuceConnectionFactory.class));

            await().atMost(Await.PATIENCE).ignoreExceptionsInstanceOf(LockUnavailableException.class)
                    .until(() -> context.getBean(ReactiveRedisLocks.class).acquire("key").block() != null);
            awaitTheThreadOfTheAttempt();
        });
    }

    @ParameterizedTest
    @EnumSource
    void aCallThatWaitsForOneRestartOutlastsAnother(Topology topology) {
        application(topology, "right").withPropertyValues("redislock.command-timeout=30s").run(context -> {
            LettuceConnectionFactory factory = context.getBean(LettuceConnectionFactory.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            locks.query("key").block(Await.PATIENCE);
            factory.stop();
            gate.armed.set(true);
            factory.start();
            CompletableFuture<String> call = locks.query("key").defaultIfEmpty("free").toFuture();

            restartDuringTheAttempt(factory);

            assertThat(call).succeedsWithin(Await.PATIENCE).isEqualTo("free");
            awaitTheThreadOfTheAttempt();
        });
    }

    private void restartDuringTheAttempt(LettuceConnectionFactory factory) {
        assertThat(gate.reached).succeedsWithin(Await.PATIENCE);
        factory.stop();
        factory.setPassword("right");
        factory.start();
        gate.opened.complete(null);
    }

    private void awaitTheThreadOfTheAttempt() {
        Await.until("its thread has left Lettuce", () -> Stream.of(gate.reached.join().getStackTrace())
                .noneMatch(frame -> frame.getClassName().startsWith("io.lettuce")));
    }

    private ApplicationContextRunner application(Topology topology, String password) {
        LettuceConnectionFactory factory = new LettuceConnectionFactory(start(topology),
                LettuceClientConfiguration.builder().clientResources(resources).build());
        factory.setPassword(password);
        return Contexts.runner().withBean(LettuceConnectionFactory.class, () -> factory);
    }

    private RedisConfiguration start(Topology topology) {
        if (topology == Topology.CLUSTER) {
            RedisCluster cluster = closedAfterwards(RedisCluster.start(3, 0));
            for (EmbeddedRedis node : cluster.nodes()) {
                try (RedisClient admin = RedisClient.create(node.uri())) {
                    admin.connect().sync().configSet("requirepass", "right");
                }
            }
            return new RedisClusterConfiguration().clusterNode("127.0.0.1", cluster.nodes().get(0).port());
        }
        EmbeddedRedis redis = closedAfterwards(EmbeddedRedis.start("requirepass right"));
        if (topology == Topology.SENTINEL) {
            EmbeddedRedis sentinel = closedAfterwards(EmbeddedRedis.start(
                    "sentinel monitor main 127.0.0.1 " + redis.port() + " 1", "sentinel auth-pass main right"));
            return new RedisSentinelConfiguration().master("main").sentinel("127.0.0.1", sentinel.port());
        }
        return topology == Topology.STATIC ? new RedisStaticMasterReplicaConfiguration(redis.host(), redis.port())
                : new RedisStandaloneConfiguration(redis.host(), redis.port());
    }

    private <T extends AutoCloseable> T closedAfterwards(T server) {
        servers.add(server);
        return server;
    }

    /** Once armed, holds up one attempt on the library's thread. Holding an event loop would hold the shutdown too. */
    private static final class Gate implements NettyCustomizer {

        final AtomicBoolean armed = new AtomicBoolean();
        final CompletableFuture<Thread> reached = new CompletableFuture<>();
        final CompletableFuture<Void> opened = new CompletableFuture<>();

        @Override
        public void afterBootstrapInitialized(Bootstrap bootstrap) {
            Thread thread = Thread.currentThread();
            if (thread.getName().startsWith("redislock-connect") && armed.compareAndSet(true, false)) {
                reached.complete(thread);
                opened.join();
            }
        }
    }
}
