package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.event.command.CommandListener;
import io.lettuce.core.event.command.CommandStartedEvent;
import io.lettuce.core.resource.ClientResources;
import io.netty.util.internal.ThreadExecutorMap;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.aopalliance.intercept.MethodInterceptor;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.AopUtils;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisConfiguration;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.RedisStaticMasterReplicaConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.data.redis.core.StringRedisTemplate;
import reactor.core.publisher.Mono;

/** The locks have the settings of the application's client, but depend on neither its event loops nor its factory. */
class OwnEventLoopsTest {

    enum Topology { STANDALONE, SENTINEL, CLUSTER, STATIC }

    private final ClientResources resources = ClientResources.builder().ioThreadPoolSize(2).build();
    private final List<AutoCloseable> servers = new ArrayList<>();

    @AfterEach
    void end() throws Exception {
        resources.shutdown();
        for (AutoCloseable server : servers) {
            server.close();
        }
    }

    /** Spring opens a connection at its first use, and blocks for it. One of the three gets each event loop. */
    @ParameterizedTest
    @Tag("slow")
    @Tag("versions")
    @EnumSource
    void workMayBlockOnTheConnectionsOfTheApplication(Topology topology) {
        LettuceConnectionFactory factory = factory(start(topology));
        application(factory).run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            for (int round = 0; round < 3; round++) {
                factory.resetConnection();
                assertThat(locks.withLock("job", lock -> {
                    if (ThreadExecutorMap.currentExecutor() == null) {
                        return Mono.empty(); // the blocking of earlier rounds has moved the work for a moment
                    }
                    new StringRedisTemplate(factory).opsForValue().set("value", "written");
                    return new ReactiveStringRedisTemplate(factory).opsForValue().get("value").single();
                }).repeatWhenEmpty(attempts -> attempts).toFuture())
                        .succeedsWithin(Await.PATIENCE).isEqualTo("written");
            }
        });
    }

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    void aRefreshDelaysCallsAndEndsOnlyTheThreadsOfTheLocks(Topology topology) {
        Refreshable scope = new Refreshable(start(topology));
        AtomicReference<Thread> last = new AtomicReference<>();
        application(scope.proxy()).run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            StringRedisTemplate template = new StringRedisTemplate(context.getBean(LettuceConnectionFactory.class));
            RedisLock held = locks.acquireOrFail("held").block(Await.PATIENCE);
            for (int round = 0; round < 3; round++) {
                Thread before = threadOfWork(locks).join();
                CompletableFuture<Thread> meanwhile;
                scope.lock.writeLock().lock();
                try {
                    assertThat(threadOfWork(locks)).as("before the old factory ends").succeedsWithin(Await.PATIENCE);
                    scope.target.destroy();
                    meanwhile = threadOfWork(locks);
                    scope.target = scope.started();
                } finally {
                    scope.lock.writeLock().unlock();
                }

                assertThat(meanwhile).succeedsWithin(Await.PATIENCE);
                assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
                await().atMost(Await.PATIENCE).until(() -> !before.isAlive());
                assertThat(template.hasKey("held")).isTrue();
                last.set(threadOfWork(locks).join());
            }
        });

        await().atMost(Await.PATIENCE).until(() -> !last.get().isAlive());
        assertThat(scope.readers).allMatch(thread -> thread == Thread.currentThread()
                || thread.getName().startsWith("redislock-connect"));
        assertThat(resources.eventExecutorGroup().isShuttingDown()).isFalse();
        CompletableFuture<Void> fired = new CompletableFuture<>();
        resources.timer().newTimeout(timeout -> fired.complete(null), 1, TimeUnit.MILLISECONDS);
        assertThat(fired).as("the timer that reconnects the application").succeedsWithin(Await.PATIENCE);
    }

    /** Such a factory ends its executors with its client, and does not wait for the client of the locks. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void aFactoryWithItsOwnThreadsLeavesNoBusyLoopBehind() {
        LettuceConnectionFactory factory = new LettuceConnectionFactory(start(Topology.STANDALONE),
                LettuceClientConfiguration.defaultConfiguration());
        application(factory).run(context -> {
            CompletableFuture<Thread> busy = new CompletableFuture<>();
            CompletableFuture<Void> stopped = new CompletableFuture<>();
            CompletableFuture<Boolean> call = context.getBean(ReactiveRedisLocks.class).withLock("job", lock -> {
                busy.complete(Thread.currentThread());
                stopped.join();
                return Mono.just(true);
            }).toFuture();
            assertThat(busy).succeedsWithin(Await.PATIENCE);

            factory.stop();
            stopped.complete(null);
            factory.start();

            assertThat(call).succeedsWithin(Await.PATIENCE);
            await().atMost(Await.PATIENCE).until(() -> !busy.join().isAlive());
        });
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void aFactoryThatIsSwappedForAnotherIsFollowedWhileTheFirstStillRuns() {
        Refreshable scope = new Refreshable(start(Topology.STANDALONE));
        LettuceConnectionFactory first = scope.target;
        LettuceConnectionFactory second = factory(start(Topology.STANDALONE));
        second.start();
        new StringRedisTemplate(second).opsForValue().set("server", "second");
        application(scope.proxy()).run(context -> {
            scope.target = second;

            await().atMost(Await.PATIENCE).until(
                    () -> context.getBean(ReactiveRedisLocks.class).query("server").block(), "second"::equals);
        });
        first.destroy();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void theTemplateStillReconnectsAfterTheLocksHaveClosed() {
        EmbeddedRedis redis = closedAfterwards(EmbeddedRedis.start());
        LettuceConnectionFactory factory = factory(new RedisStandaloneConfiguration(redis.host(), redis.port()));
        application(factory).run(context -> {
            StringRedisTemplate template = new StringRedisTemplate(factory);
            template.opsForValue().set("value", "written");
            context.getBean(ReactiveRedisLocks.class).close().block(Await.PATIENCE);

            try (RedisClient admin = RedisClient.create(redis.uri())) {
                admin.connect().sync().clientKill(KillArgs.Builder.typeNormal());
            }

            await().atMost(Await.PATIENCE).ignoreExceptions()
                    .until(() -> template.opsForValue().get("value"), "written"::equals);
        });
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void commandListenersOfTheClientSeeTheLocks() {
        LettuceConnectionFactory factory = factory(start(Topology.STANDALONE));
        AtomicInteger seen = new AtomicInteger();
        factory.start();
        factory.getRequiredNativeClient().addListener(new CommandListener() {

            @Override
            public void commandStarted(CommandStartedEvent event) {
                seen.incrementAndGet();
            }
        });
        application(factory).run(context -> {
            int before = seen.get();
            context.getBean(ReactiveRedisLocks.class).acquire("key").block(Await.PATIENCE);
            assertThat(seen).hasValueGreaterThan(before);
        });
    }

    /** On a slow machine, work may move off the event loop for a moment. */
    private static CompletableFuture<Thread> threadOfWork(ReactiveRedisLocks locks) {
        return CompletableFuture.supplyAsync(() -> locks.withLock("job", lock ->
                        ThreadExecutorMap.currentExecutor() == null ? Mono.empty() : Mono.just(Thread.currentThread()))
                .repeatWhenEmpty(attempts -> attempts).block(Await.PATIENCE));
    }

    private static ApplicationContextRunner application(LettuceConnectionFactory factory) {
        return Contexts.runner().withPropertyValues("redislock.command-timeout=1m")
                .withBean(LettuceConnectionFactory.class, () -> factory);
    }

    private LettuceConnectionFactory factory(RedisConfiguration configuration) {
        return new LettuceConnectionFactory(configuration,
                LettuceClientConfiguration.builder().clientResources(resources).build());
    }

    private RedisConfiguration start(Topology topology) {
        if (topology == Topology.CLUSTER) {
            RedisCluster cluster = closedAfterwards(RedisCluster.start(1, 0));
            return new RedisClusterConfiguration().clusterNode("127.0.0.1", cluster.nodes().get(0).port());
        }
        EmbeddedRedis redis = closedAfterwards(EmbeddedRedis.start());
        if (topology == Topology.SENTINEL) {
            EmbeddedRedis sentinel =
                    closedAfterwards(EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + redis.port() + " 1"));
            return new RedisSentinelConfiguration().master("main").sentinel("127.0.0.1", sentinel.port());
        }
        return topology == Topology.STATIC ? new RedisStaticMasterReplicaConfiguration(redis.host(), redis.port())
                : new RedisStandaloneConfiguration(redis.host(), redis.port());
    }

    private <T extends AutoCloseable> T closedAfterwards(T server) {
        servers.add(server);
        return server;
    }

    /** Like a bean in Spring Cloud's refresh scope: each call takes a read lock, and a refresh the write lock. */
    private final class Refreshable {

        final ReadWriteLock lock = new ReentrantReadWriteLock();
        final Set<Thread> readers = ConcurrentHashMap.newKeySet();
        final RedisConfiguration configuration;
        volatile LettuceConnectionFactory target;

        Refreshable(RedisConfiguration configuration) {
            this.configuration = configuration;
            this.target = started();
        }

        LettuceConnectionFactory started() {
            LettuceConnectionFactory factory = factory(configuration);
            factory.start();
            return factory;
        }

        LettuceConnectionFactory proxy() {
            ProxyFactory proxies = new ProxyFactory(target);
            proxies.setProxyTargetClass(true);
            proxies.addAdvice((MethodInterceptor) call -> {
                readers.add(Thread.currentThread());
                lock.readLock().lock();
                try {
                    return AopUtils.invokeJoinpointUsingReflection(target, call.getMethod(), call.getArguments());
                } finally {
                    lock.readLock().unlock();
                }
            });
            return (LettuceConnectionFactory) proxies.getProxy();
        }
    }
}
