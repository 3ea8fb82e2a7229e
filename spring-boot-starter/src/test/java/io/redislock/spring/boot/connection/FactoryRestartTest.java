package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.connection.HealthQuestion;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.RedisStaticMasterReplicaConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import reactor.core.publisher.Mono;

/** The application stops and starts its connection factory, which then has another client, while the locks go on. */
@ExtendWith(OutputCaptureExtension.class)
@SuppressWarnings("deprecation") // setPassword serves every topology
class FactoryRestartTest {

    private static final LockOptions PATIENT =
            LockOptions.defaults().commandTimeout(Await.PATIENCE).waitAtMost(Await.PATIENCE);
    private static final String STOPPED = "the connection factory is stopped";

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final ApplicationContextRunner standalone =
            Contexts.runner().withPropertyValues("spring.data.redis.url=" + redis.uri());

    @AfterEach
    void end() {
        redis.close();
    }

    @Test
    void standaloneServer() {
        followsNewPasswords(standalone, List.of(redis));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void masterBehindASentinel() {
        try (EmbeddedRedis sentinel = EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + redis.port() + " 1")) {
            followsNewPasswords(Contexts.runner().withPropertyValues("spring.data.redis.sentinel.master=main",
                    "spring.data.redis.sentinel.nodes=127.0.0.1:" + sentinel.port()), List.of(redis));
        }
    }

    @Test
    @Tag("slow")
    void cluster() {
        try (RedisCluster cluster = RedisCluster.start(3, 0)) {
            followsNewPasswords(Contexts.runner().withPropertyValues(
                    "spring.data.redis.cluster.nodes=127.0.0.1:" + cluster.nodes().get(0).port()), cluster.nodes());
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void staticMasterAndReplicas() {
        followsNewPasswords(Contexts.runner().withBean(LettuceConnectionFactory.class, () ->
                new LettuceConnectionFactory(new RedisStaticMasterReplicaConfiguration(redis.host(), redis.port()))),
                List.of(redis));
    }

    /** Without Spring Boot's resources, stopping also ends the threads of the client. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("slow")
    @Tag("versions")
    void factoryThatOwnsItsThreads(boolean publishOnScheduler) {
        ClientOptions options = ClientOptions.builder().publishOnScheduler(publishOnScheduler).build();
        followsNewPasswords(Contexts.runner().withBean(LettuceConnectionFactory.class, () ->
                new LettuceConnectionFactory(new RedisStandaloneConfiguration(redis.host(), redis.port()),
                        LettuceClientConfiguration.builder().clientOptions(options).build())), List.of(redis));
    }

    /** A holder and a waiter outlast each restart, and so does a call that is made while the factory is stopped. */
    private static void followsNewPasswords(ApplicationContextRunner runner, List<EmbeddedRedis> servers) {
        runner.withPropertyValues("redislock.command-timeout=30s").withBean(Orders.class).run(context -> {
            LettuceConnectionFactory factory = context.getBean(LettuceConnectionFactory.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            RedisLock held = locks.acquireOrFail("held", PATIENT).block(Await.PATIENCE);
            assertThat(locks.take("taken", "by another", Duration.ofMinutes(5)).block(Await.PATIENCE)).isTrue();
            CompletableFuture<String> waiter = locks.withLock("taken", PATIENT, lock -> Mono.just("done")).toFuture();

            try (RedisClient outside = RedisClient.create()) {
                List<RedisCommands<String, String>> admins = servers.stream()
                        .map(server -> outside.connect(RedisURI.create(server.uri())).sync()).toList();
                for (String password : List.of("first", "second", "third")) {
                    admins.forEach(admin -> admin.configSet("requirepass", password));
                    factory.stop();
                    admins.forEach(admin -> admin.clientKill(KillArgs.Builder.typeNormal()));
                    CompletableFuture<String> meanwhile = locks.query("taken").toFuture();
                    factory.setPassword(password);
                    factory.start();

                    assertThat(meanwhile).succeedsWithin(Await.PATIENCE).isEqualTo("by another");
                    await().atMost(Await.PATIENCE).ignoreExceptionsInstanceOf(LockUnavailableException.class)
                            .until(() -> context.getBean(Orders.class).place().block(Await.PATIENCE), "placed"::equals);
                    assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
                }
            }

            assertThat(waiter).isNotDone();
            assertThat(locks.release("taken", "by another").block(Await.PATIENCE)).isTrue();
            assertThat(waiter).succeedsWithin(Await.PATIENCE).isEqualTo("done");
            await().atMost(Await.PATIENCE).untilAsserted(() -> assertThat(
                    HealthQuestion.ask(locks).block(Await.PATIENCE)).containsEntry("notifications", "client tracking"));
            assertThat(locks.inspect("held").block(Await.PATIENCE).isHeld()).isTrue();
            assertThat(held.release().block(Await.PATIENCE)).isTrue();
        });
    }

    @Test
    @Tag("slow")
    void aLongStopIsAnOutageThatIsLoggedOnceAndEndsWithTheStart(CapturedOutput output) {
        standalone.run(context -> {
            LettuceConnectionFactory factory = context.getBean(LettuceConnectionFactory.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            RedisLock brief = locks.acquireOrFail("brief", PATIENT.expiry(Duration.ofSeconds(3))).block(Await.PATIENCE);
            RedisLock lasting = locks.acquireOrFail("lasting", PATIENT).block(Await.PATIENCE);

            factory.stop();
            await().atMost(Await.PATIENCE).untilAsserted(() -> assertThatThrownBy(
                    () -> locks.acquire("new").block(Await.PATIENCE)).hasMessageContaining(STOPPED));
            assertThat(brief.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.EXPIRED);
            assertThat(factory.isRunning()).isFalse();
            factory.start();

            assertThat(locks.acquire("new", PATIENT).block(Await.PATIENCE)).isNotNull();
            assertThat(lasting.release().block(Await.PATIENCE)).isTrue();
            await().atMost(Await.PATIENCE).until(() -> output.getAll().contains("can be reached again"));
            assertThat(output.getAll()).containsOnlyOnce(STOPPED).doesNotContain("ERROR", "already closed");
        });
    }

    @Test
    @Tag("slow")
    void aWrongPasswordIsNamedUntilTheNextRestartCorrectsIt() {
        try (EmbeddedRedis guarded = EmbeddedRedis.start("requirepass right")) {
            Contexts.runner().withPropertyValues("spring.data.redis.url=redis://:right@127.0.0.1:" + guarded.port())
                    .run(context -> {
                        LettuceConnectionFactory factory = context.getBean(LettuceConnectionFactory.class);
                        ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

                        restart(factory, "wrong");
                        await().atMost(Await.PATIENCE).untilAsserted(() -> assertThatThrownBy(
                                () -> locks.acquire("key").block(Await.PATIENCE)).hasMessageContaining("WRONGPASS"));
                        restart(factory, "right");

                        assertThat(locks.acquire("key", PATIENT).block(Await.PATIENCE)).isNotNull();
                    });
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void locksThatNeverReachedRedisConnectWithTheNewClient() {
        try (EmbeddedRedis guarded = EmbeddedRedis.start("requirepass right")) {
            Contexts.runner().withPropertyValues("redislock.fail-fast=false",
                    "spring.data.redis.url=redis://:wrong@127.0.0.1:" + guarded.port()).run(context -> {
                        restart(context.getBean(LettuceConnectionFactory.class), "right");

                        await().atMost(Await.PATIENCE).ignoreExceptionsInstanceOf(LockUnavailableException.class).until(
                                () -> context.getBean(ReactiveRedisLocks.class).acquire("key").block() != null);
                    });
        }
    }

    @Test
    void aFactoryThatIsStoppedBeforeTheContextClosesLeavesNoErrors(CapturedOutput output) {
        standalone.withPropertyValues("redislock.drain-timeout=0s", "redislock.close-timeout=200ms").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            locks.withLock("held", PATIENT, lock -> Mono.never()).onErrorComplete().subscribe();
            await().atMost(Await.PATIENCE).until(() -> !locks.holds().isEmpty());

            context.getBean(LettuceConnectionFactory.class).stop();
        });

        assertThat(output.getAll()).doesNotContain("ERROR", "\tat ", "already closed");
    }

    private static void restart(LettuceConnectionFactory factory, String password) {
        factory.stop();
        factory.setPassword(password);
        factory.start();
    }

    static class Orders {

        @Locked("'order'")
        Mono<String> place() {
            return Mono.just("placed");
        }
    }
}
