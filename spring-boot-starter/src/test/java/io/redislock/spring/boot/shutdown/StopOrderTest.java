package io.redislock.spring.boot.shutdown;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.separate.LockRedis;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisServer;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.util.ReflectionUtils;
import reactor.core.publisher.Mono;

/** The locks drain after the beans that use them have stopped, and before any connection factory does. */
@Tag("slow")
@Tag("versions")
class StopOrderTest {

    private static RedisServer server;
    private static RedisClient client;

    private final String key = "order:" + UUID.randomUUID();

    enum Setup {
        PLAIN(false, false), DECORATED(false, true), OWN_REDIS(true, false), OWN_REDIS_AND_DECORATED(true, true);

        private final boolean ownRedis;
        private final boolean decorated;

        Setup(boolean ownRedis, boolean decorated) {
            this.ownRedis = ownRedis;
            this.decorated = decorated;
        }

        ApplicationContextRunner runner() {
            ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
                    .withPropertyValues("lock-redis.url=" + server.uri(), "redislock.drain-timeout=1m",
                            "redislock.finish-on-cancel=true");
            runner = ownRedis ? runner.withUserConfiguration(LockRedis.class) : runner;
            return decorated ? runner.withUserConfiguration(LocksDecoration.class) : runner;
        }
    }

    @BeforeAll
    static void start() {
        server = EmbeddedRedis.start();
        client = RedisClient.create(server.uri());
    }

    @AfterAll
    static void stop() {
        client.shutdown();
        server.close();
    }

    @ParameterizedTest
    @EnumSource
    void workUsesRedisWhileTheContextCloses(Setup setup) {
        setup.runner().run(context -> finishesDuring(setup, context, "redisConnectionFactory",
                ConfigurableApplicationContext::close));
    }

    @ParameterizedTest
    @EnumSource
    void workUsesRedisWhileTheContextStopsAndLocksStartAgain(Setup setup) {
        setup.runner().run(context -> {
            for (int round = 0; round < 2; round++) {
                finishesDuring(setup, context, "redisConnectionFactory", ConfigurableApplicationContext::stop);
                context.start();
            }
        });
    }

    /** As Spring's test framework does with contexts that are not in use. */
    @Test
    void workUsesRedisWhileTheContextPausesAndLocksRestart() {
        Method pause = ReflectionUtils.findMethod(ConfigurableApplicationContext.class, "pause");
        Method restart = ReflectionUtils.findMethod(ConfigurableApplicationContext.class, "restart");
        assumeThat(pause).as("Spring Framework 7").isNotNull();

        Setup.OWN_REDIS_AND_DECORATED.runner().run(context -> {
            for (int round = 0; round < 2; round++) {
                finishesDuring(Setup.OWN_REDIS_AND_DECORATED, context.getSourceApplicationContext(),
                        "redisConnectionFactory", paused -> ReflectionUtils.invokeMethod(pause, paused));
                ReflectionUtils.invokeMethod(restart, context.getSourceApplicationContext());
            }
        });
    }

    @Test
    void workUsesAFactoryWhosePhaseStopsEarlier() {
        Setup.PLAIN.runner().withUserConfiguration(Reporting.class).run(context ->
                finishesDuring(Setup.PLAIN, context, "reporting", ConfigurableApplicationContext::close));
    }

    @ParameterizedTest
    @EnumSource
    void workUsesAFactoryThatDependsOnABeanOfTheFirstPhaseToStop(Setup setup) {
        String factory = setup.ownRedis ? "lockConnectionFactory" : "redisConnectionFactory";

        setup.runner().withBean("credentials", Credentials.class).withInitializer(context ->
                context.addBeanFactoryPostProcessor(beans ->
                        beans.getBeanDefinition(factory).setDependsOn("credentials")))
                .run(context -> finishesDuring(setup, context, factory, ConfigurableApplicationContext::close));
    }

    @ParameterizedTest
    @EnumSource
    void beanThatInjectsTheLocksStopsBeforeThemWhateverItsPhase(Setup setup) {
        setup.runner().withBean(LastUser.class).run(context -> {
            LastUser user = context.getBean(LastUser.class);

            context.close();

            assertThat(user.result).isEqualTo("done");
        });
    }

    @Test
    void discardingAnotherFactoryLeavesTheLocksOpen() {
        Setup.PLAIN.runner().withUserConfiguration(Reporting.class).withBean(LastUser.class).run(context -> {
            LastUser user = context.getBean(LastUser.class);

            ((DefaultListableBeanFactory) context.getBeanFactory()).destroySingleton("reporting");

            assertThat(context.getBean(LastUser.class)).isSameAs(user);
            assertThat(user.locks.withLock(key, lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
        });
    }

    @Test
    void beanKeepsItsLifecycleAndItsPhase() {
        Setup.OWN_REDIS.runner().run(context -> assertThat(context.getBean(ReactiveRedisLocks.class))
                .isInstanceOfSatisfying(SmartLifecycle.class, locks -> assertThat(locks.getPhase()).isZero()));
    }

    @Test
    void lockedMethodsUseTheDecorator() {
        Setup.DECORATED.runner().withBean(Orders.class).withBean(SimpleMeterRegistry.class).run(context -> {
            context.getBean(Orders.class).pay(key).block(Await.PATIENCE);

            assertThat(context.getBean(MeterRegistry.class).get("redislock.acquire").tag("lock", "orders").timers())
                    .anyMatch(timer -> timer.count() == 1);
        });
    }

    @Test
    void decorationLeavesTheInMemoryLocksOfATestInjectable() {
        Setup.DECORATED.runner().withBean("locksInMemory", InMemoryLocks.class, InMemoryLocks::new).run(context ->
                assertThat(context.getBean("locksInMemory")).isInstanceOf(InMemoryLocks.class));
    }

    @Test
    void ownBeanStaysOpenForDestroyMethods() {
        Setup.PLAIN.runner().withBean("reactiveRedisLocks", ReactiveRedisLocks.class,
                () -> ReactiveRedisLocks.create(client)).withBean(Farewell.class).run(context -> {
                    Farewell farewell = context.getBean(Farewell.class);

                    context.close();

                    assertThat(farewell.result).isEqualTo("done");
                    farewell.locks.close().block(Await.PATIENCE);
                });
    }

    /** The work, whose caller has cancelled, waits until the locks drain, and then writes through that factory. */
    private void finishesDuring(Setup setup, ConfigurableApplicationContext context, String factory,
            Consumer<ConfigurableApplicationContext> ending) {
        ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
        ReactiveStringRedisTemplate redis =
                new ReactiveStringRedisTemplate(context.getBean(factory, LettuceConnectionFactory.class));
        CompletableFuture<Void> draining = locks.take(key + ":probe", "any", Duration.ofMillis(1))
                .delayElement(Duration.ofMillis(10)).repeat().then()
                .onErrorComplete(LockUnavailableException.class).toFuture();
        CompletableFuture<Boolean> begun = new CompletableFuture<>();
        CompletableFuture<Boolean> written = new CompletableFuture<>();
        CompletableFuture<?> call = locks.withLock(key, lock -> Mono.fromFuture(draining, true)
                .doOnSubscribe(subscription -> begun.complete(true))
                .then(Mono.defer(() -> redis.opsForValue().set(key + ":result", "done", Await.PATIENCE)))
                .doOnNext(written::complete).doOnError(written::completeExceptionally)).toFuture();
        assertThat(begun).succeedsWithin(Await.PATIENCE);
        RedisClient ofLocks = RedisClient.create(client.getResources(),
                (setup.ownRedis ? server : RedisServer.shared()).uri());
        try {
            RedisCommands<String, String> lockRedis = ofLocks.connect().sync();
            assertThat(lockRedis.exists(key)).isOne();
            call.cancel(false);

            ending.accept(context);

            assertThat(written).isCompletedWithValue(true);
            assertThat(lockRedis.exists(key)).isZero();
            assertThatThrownBy(() -> locks.acquire(key).block(Await.PATIENCE)).hasMessageContaining("were closed");
        } finally {
            ofLocks.shutdown();
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class Reporting {

        @Bean(defaultCandidate = false)
        LettuceConnectionFactory reporting() {
            LettuceConnectionFactory factory = new LettuceConnectionFactory(server.host(), server.port());
            factory.setPhase(100);
            return factory;
        }
    }

    /** Has the default phase. */
    static class Credentials implements SmartLifecycle {

        private boolean running;

        @Override
        public void start() {
            running = true;
        }

        @Override
        public void stop() {
            running = false;
        }

        @Override
        public boolean isRunning() {
            return running;
        }
    }

    static class Orders {

        @Locked("#key")
        Mono<String> pay(String key) {
            return Mono.just("paid");
        }
    }

    static class Farewell implements DisposableBean {

        private final ReactiveRedisLocks locks;
        private String result = "not destroyed";

        Farewell(ReactiveRedisLocks locks) {
            this.locks = locks;
        }

        @Override
        public void destroy() {
            result = locks.withLock("farewell", lock -> Mono.just("done")).block(Await.PATIENCE);
        }
    }

    /** By its phase alone, it would stop after the locks. */
    static class LastUser implements SmartLifecycle {

        private final ReactiveRedisLocks locks;
        private String result = "not stopped";
        private boolean running;

        LastUser(ReactiveRedisLocks locks) {
            this.locks = locks;
        }

        @Override
        public void start() {
            running = true;
        }

        @Override
        public void stop() {
            result = locks.withLock("last:" + UUID.randomUUID(), lock -> Mono.just("done")).block(Await.PATIENCE);
            running = false;
        }

        @Override
        public boolean isRunning() {
            return running;
        }

        @Override
        public int getPhase() {
            return -1;
        }
    }
}
