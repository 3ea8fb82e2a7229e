package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.tracing.MicrometerTracing;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.LocalHold;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.LocalWeb;
import io.redislock.spring.boot.RedisLockConnectionFactory;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.separate.LockRedis;
import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisServer;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.CacheManager;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** {@link RedisLockConnectionFactory} moves the locks to another Redis, and nothing else. */
class QualifiedConnectionFactoryFinderTest {

    private static RedisServer server;
    private static RedisClient client;
    private static RedisCommands<String, String> lockRedis;

    private final String key = "qualified:" + UUID.randomUUID();
    private final ApplicationContextRunner runner =
            Contexts.on(RedisServer.shared()).withPropertyValues("lock-redis.url=" + server.uri());

    @BeforeAll
    static void start() {
        server = EmbeddedRedis.start();
        client = RedisClient.create(server.uri());
        lockRedis = client.connect().sync();
    }

    @AfterAll
    static void stop() {
        client.shutdown();
        server.close();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void propertiesMetersObservationsHealthAndEndpointFollowTheLocks() throws Exception {
        try (ConfigurableApplicationContext service =
                WebFluxApplication.start(beans -> beans.registerBean(LockRedis.class),
                "lock-redis.url=" + server.uri(), "redislock.key-prefix=shop:", "redislock.finish-on-cancel=true",
                "management.endpoints.web.exposure.include=health,redislocks",
                "management.endpoint.health.show-details=always")) {
            ReactiveRedisLocks locks = service.getBean(ReactiveRedisLocks.class);
            locks.acquireOrFail(key).block(Await.PATIENCE);

            assertThat(lockRedis.exists("shop:" + key)).isOne();
            assertThat(service.getBean(StringRedisTemplate.class).hasKey("shop:" + key)).isFalse();
            assertThat(locks.defaults().isFinishOnCancel()).isTrue();
            assertThat(locks.holds()).extracting(LocalHold::key).containsExactly(key);
            assertThat(service.getBean(MeterRegistry.class).getMeters()).extracting(meter -> meter.getId().getName())
                    .contains("redislock.acquire", "redislock.wait");
            assertThat(LocalWeb.get(service, "/actuator/health/redislock").body()).contains("\"UP\"");
            assertThat(LocalWeb.get(service, "/actuator/redislocks/" + key).body()).contains("\"locked\":true");
        }
    }

    @Test
    void singleFlightCacheStaysWhereItIsAndLocksOnTheOtherRedis() {
        runner.withUserConfiguration(LockRedis.class, Caches.class)
                .withPropertyValues("redislock.single-flight-caches=products").run(context -> {
                    ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                    Mono<String> loader = Mono.fromCallable(() -> lockRedis.exists(locks.holds().get(0).key()))
                            .subscribeOn(Schedulers.boundedElastic()).map(locked -> "locked: " + locked);

                    assertThat(context.getBean(CacheManager.class).getCache("products").retrieve(key, loader::toFuture))
                            .succeedsWithin(Await.PATIENCE).isEqualTo("locked: 1");

                    Await.until("the entry is stored",
                            () -> context.getBean(StringRedisTemplate.class).hasKey("products::" + key));
                    assertThat(lockRedis.exists("products::" + key)).isZero();
                });
    }

    @Test
    void urlSuppliesTheCredentialsAndTheDatabase() {
        try (EmbeddedRedis guarded = EmbeddedRedis.start("user locks on >secret ~* &* +@all")) {
            RedisClient own = RedisClient.create(guarded.uri() + "/3");
            runner.withUserConfiguration(LockRedis.class)
                    .withPropertyValues("lock-redis.url=" + guarded.uri().replace("//", "//locks:secret@") + "/3")
                    .run(context -> {
                        context.getBean(ReactiveRedisLocks.class).acquireOrFail(key).block(Await.PATIENCE);

                        RedisCommands<String, String> redis = own.connect().sync();
                        assertThat(redis.exists(key)).isOne();
                        assertThat(redis.clientList()).contains("user=locks");
                    });
            own.shutdown();
        }
    }

    @Test
    void commandsAreTracedByTheResourcesOfTheQualifiedFactory() {
        Queue<String> observed = new ConcurrentLinkedQueue<>();
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(context -> true)
                .observationPredicate((name, context) -> observed.add(context.getClass().getSimpleName()));
        ApplicationContextRunner traced = runner.withBean(ClientResources.class,
                () -> ClientResources.builder().tracing(new MicrometerTracing(registry, "redis")).build(),
                definition -> definition.setDestroyMethodName("shutdown"));

        traced.withUserConfiguration(LockRedis.class).run(this::locksAreOnTheirOwnRedis);
        assertThat(observed).isEmpty();

        traced.withUserConfiguration(SharingResources.class).run(this::locksAreOnTheirOwnRedis);
        assertThat(observed).contains("LettuceObservationContext");
    }

    @Test
    void applicationMayKeepJedis() {
        runner.withUserConfiguration(LockRedis.class).withPropertyValues("spring.data.redis.client-type=jedis")
                .run(context -> {
                    assertThat(context).hasSingleBean(JedisConnectionFactory.class);
                    locksAreOnTheirOwnRedis(context);
                });
    }

    @ParameterizedTest
    @ValueSource(classes = {AmongEquals.class, BehindAProxy.class})
    void qualifiedFactoryIsFound(Class<?> factories) {
        runner.withUserConfiguration(factories).run(this::locksAreOnTheirOwnRedis);
    }

    @Test
    void qualifiedFactoryOfAParentContextIsFound() {
        new ApplicationContextRunner().withUserConfiguration(LockRedis.class)
                .withPropertyValues("lock-redis.url=" + server.uri())
                .run(parent -> runner.withParent(parent.getSourceApplicationContext())
                        .run(this::locksAreOnTheirOwnRedis));
    }

    @Test
    void twoQualifiedFactoriesFailTheStartup() {
        startupFails(runner.withUserConfiguration(LockRedis.class, AmongEquals.class),
                "Several beans have @RedisLockConnectionFactory: lockConnectionFactory, forLocks");
    }

    @Test
    void qualifiedFactoryOfAnotherClientFailsTheStartup() {
        startupFails(runner.withUserConfiguration(OnJedis.class), "'jedis' has @RedisLockConnectionFactory, but is a "
                + JedisConnectionFactory.class.getName() + ". Make it a LettuceConnectionFactory");
    }

    @Test
    void qualifierOnAnyOtherBeanFailsTheStartup() {
        startupFails(runner.withUserConfiguration(OnSettings.class), "'settings' has @RedisLockConnectionFactory");
    }

    @Test
    void failureToConnectPointsToTheQualifiedFactory() {
        String gone;
        try (EmbeddedRedis stopped = EmbeddedRedis.start()) {
            gone = stopped.uri();
        }

        startupFails(runner.withUserConfiguration(LockRedis.class).withPropertyValues("lock-redis.url=" + gone),
                "the credentials in the bean with @RedisLockConnectionFactory");
    }

    private void locksAreOnTheirOwnRedis(ApplicationContext context) {
        context.getBean(ReactiveRedisLocks.class).acquireOrFail(key).block(Await.PATIENCE);

        assertThat(lockRedis.exists(key)).isOne();
    }

    private static void startupFails(ApplicationContextRunner application, String message) {
        application.run(context -> assertThat(context).getFailure().hasStackTraceContaining(message)
                .hasStackTraceContaining(LocksNotStartedException.class.getName()));
    }

    private static LettuceConnectionFactory factory(RedisServer redis) {
        return new LettuceConnectionFactory(redis.host(), redis.port());
    }

    @Configuration(proxyBeanMethods = false)
    static class Caches {

        @Bean
        CacheManager caches(RedisConnectionFactory factory) {
            return RedisCacheManager.create(factory);
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class SharingResources {

        @Bean(defaultCandidate = false)
        @RedisLockConnectionFactory
        LettuceConnectionFactory sharing(ClientResources resources) {
            return new LettuceConnectionFactory(new RedisStandaloneConfiguration(server.host(), server.port()),
                    LettuceClientConfiguration.builder().clientResources(resources).build());
        }
    }

    /** Neither is primary, and Boot's templates take theirs by its name. */
    @Configuration(proxyBeanMethods = false)
    static class AmongEquals {

        @Bean({"redisConnectionFactory", "reactiveRedisConnectionFactory"})
        LettuceConnectionFactory redisConnectionFactory() {
            return factory(RedisServer.shared());
        }

        @Bean
        @RedisLockConnectionFactory
        RedisConnectionFactory forLocks() {
            return factory(server);
        }
    }

    /** As with Spring Cloud's refresh scope. */
    @Configuration(proxyBeanMethods = false)
    static class BehindAProxy {

        @Bean(defaultCandidate = false)
        @Scope(proxyMode = ScopedProxyMode.TARGET_CLASS)
        @RedisLockConnectionFactory
        LettuceConnectionFactory scoped() {
            return factory(server);
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class OnJedis {

        @Bean(defaultCandidate = false)
        @RedisLockConnectionFactory
        RedisConnectionFactory jedis() {
            return new JedisConnectionFactory(new RedisStandaloneConfiguration(server.host(), server.port()));
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class OnSettings {

        @Bean(defaultCandidate = false)
        @RedisLockConnectionFactory
        RedisStandaloneConfiguration settings() {
            return new RedisStandaloneConfiguration(server.host(), server.port());
        }
    }
}
