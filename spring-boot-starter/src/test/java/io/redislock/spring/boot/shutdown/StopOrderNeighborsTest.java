package io.redislock.spring.boot.shutdown;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.SmartLifecycle;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.http.client.ReactorResourceFactory;
import reactor.core.publisher.Mono;

/**
 * Which of the application's lifecycle beans stop before the locks, and which after them. Each test defines its beans
 * in the order in which it names them, and all of them before the starter's.
 */
@Tag("slow")
@Tag("versions")
class StopOrderNeighborsTest {

    private static final String BEFORE = "before the locks";
    private static final String AFTER = "after the locks";

    private final Map<String, String> stopped = new LinkedHashMap<>();
    private final CompletableFuture<Void> httpStopped = new CompletableFuture<>();
    private ApplicationContextRunner runner = Contexts.on(RedisServer.shared());
    private Orders orders;

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void httpResourcesOutlastTheLocksAndTheBeansDefinedAfterThemDoNot(boolean decorated) {
        decorateIf(decorated);
        httpResources();
        lifecycleBean("caller", 0);
        lockedBean("checkout", "caller");

        assertThat(close()).isEqualTo(Map.of("http", AFTER, "caller", BEFORE));
    }

    @Test
    void beanThatTheHttpResourcesDependOnOutlastsTheLocks() {
        httpResources("resolver");
        lifecycleBean("resolver", 0);

        assertThat(close()).isEqualTo(Map.of("http", AFTER, "resolver", AFTER));
    }

    /** A {@code @Bean} depends on its configuration class, and so on all that the class injects. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void httpResourcesOutlastTheLocksThoughTheirConfigurationInjectsALockedBean(boolean decorated) {
        decorateIf(decorated);
        ownFactory(0);
        plainBean("configuration", "orders");
        httpResources("configuration");

        assertThat(close()).isEqualTo(Map.of("http", AFTER));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void callerOfALockedMethodStopsBeforeTheLocksDespiteASecondFactory(boolean decorated) {
        decorateIf(decorated);
        secondFactory();
        lifecycleBean("caller", 0, "orders");
        plainBean("controller", "caller");

        assertThat(close()).isEqualTo(Map.of("caller", BEFORE));
    }

    @Test
    void indirectCallerStopsBeforeTheLocksDespiteASecondFactory() {
        secondFactory();
        plainBean("repository", "reactiveRedisLocks");
        plainBean("service", "repository");
        lifecycleBean("caller", 0, "service");

        assertThat(close()).isEqualTo(Map.of("caller", BEFORE));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void clientsDefinedAfterASecondFactoryOutlastTheLocks(boolean decorated) {
        decorateIf(decorated);
        httpResources();
        secondFactory();
        lifecycleBean("injected", 0);
        lifecycleBean("lookedUp", 0);
        lockedBean("checkout", "injected");

        assertThat(close()).isEqualTo(Map.of("http", AFTER, "injected", AFTER, "lookedUp", AFTER));
    }

    @Test
    void clientThatAlsoCallsALockedMethodOutlastsTheLocks() {
        secondFactory();
        lifecycleBean("client", 0, "orders");
        plainBean("gateway", "client");
        lockedBean("checkout", "gateway");

        assertThat(close()).isEqualTo(Map.of("client", AFTER));
    }

    @Test
    void clientInAPhaseBelowZeroOutlastsTheLocks() {
        lifecycleBean("client", -1, "orders");
        httpResources();

        assertThat(close()).isEqualTo(Map.of("http", AFTER, "client", AFTER));
    }

    @Test
    void clientWithALockedMethodOfItsOwnOutlastsTheLocks() {
        secondFactory();
        runner = runner.withBean("client", LockingClient.class, LockingClient::new,
                definition -> definition.setDependsOn("orders"));

        assertThat(close()).isEqualTo(Map.of("client", AFTER));
    }

    @Test
    void clientOfALockedPrototypeOutlastsTheLocks() {
        secondFactory();
        lifecycleBean("client", 0, "orders");
        runner = runner.withBean("checkout", Orders.class, Orders::new, definition -> {
            definition.setScope(BeanDefinition.SCOPE_PROTOTYPE);
            definition.setDependsOn("client");
        });
        plainBean("controller", "checkout");

        assertThat(close()).isEqualTo(Map.of("client", AFTER));
    }

    @Test
    void clientOfALockedBeanFromAFactoryBeanOutlastsTheLocks() {
        secondFactory();
        lifecycleBean("client", 0, "orders");
        runner = runner.withBean("checkout", OrdersFactory.class, OrdersFactory::new,
                definition -> definition.setDependsOn("client"));
        plainBean("controller", "checkout");

        assertThat(close()).isEqualTo(Map.of("client", AFTER));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void locksInAPhaseBelowZeroOutlastAWorkerThatStopsAsynchronously(boolean decorated) {
        decorateIf(decorated);
        ownFactory(-1);
        runner = runner.withBean("worker", AsynchronousWorker.class, AsynchronousWorker::new,
                definition -> definition.setDependsOn("reactiveRedisLocks"));
        httpResources();

        assertThat(close()).isEqualTo(Map.of("http", BEFORE, "worker", BEFORE));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void callerThatInjectsTheFactoryStopsBeforeTheLocksDespiteHttpResources(boolean decorated) {
        decorateIf(decorated);
        httpResources();
        ownFactory(0);
        lifecycleBean("caller", 0, "orders", "factory");
        lockedBean("checkout", "caller");

        assertThat(close()).isEqualTo(Map.of("http", AFTER, "caller", BEFORE));
    }

    private Map<String, String> close() {
        runner.withBean("orders", Orders.class).run(context -> {
            orders = context.getBean("orders", Orders.class);
            context.close();
        });
        return stopped;
    }

    private void decorateIf(boolean decorated) {
        runner = decorated ? runner.withUserConfiguration(LocksDecoration.class) : runner;
    }

    private void ownFactory(int phase) {
        runner = runner.withBean("factory", LettuceConnectionFactory.class, () -> {
            LettuceConnectionFactory factory = new LettuceConnectionFactory(
                    LettuceConnectionFactory.createRedisConfiguration(RedisServer.shared().uri()));
            factory.setPhase(phase);
            return factory;
        });
    }

    private void secondFactory() {
        RedisServer redis = RedisServer.shared();
        runner = runner.withBean("second", LettuceConnectionFactory.class,
                () -> new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(redis.uri())),
                definition -> ((AbstractBeanDefinition) definition).setDefaultCandidate(false));
    }

    private void httpResources(String... dependencies) {
        runner = runner.withBean("http", ReactorResourceFactory.class, HttpResources::new,
                definition -> definition.setDependsOn(dependencies));
    }

    private void lifecycleBean(String name, int phase, String... dependencies) {
        runner = runner.withBean(name, Neighbor.class, () -> new Neighbor(name, phase),
                definition -> definition.setDependsOn(dependencies));
    }

    private void lockedBean(String name, String dependency) {
        runner = runner.withBean(name, Orders.class, Orders::new, definition -> definition.setDependsOn(dependency));
    }

    private void plainBean(String name, String dependency) {
        runner = runner.withBean(name, Object.class, Object::new, definition -> definition.setDependsOn(dependency));
    }

    private void onStop(String name) {
        stopped.putIfAbsent(name, orders.pay("order:" + UUID.randomUUID()).thenReturn(BEFORE)
                .onErrorReturn(failure -> failure.getMessage().contains("were closed"), AFTER).block(Await.PATIENCE));
    }

    static class Orders {

        @Locked("#key")
        Mono<String> pay(String key) {
            return Mono.just("paid");
        }
    }

    static class OrdersFactory implements FactoryBean<Orders> {

        @Override
        public Orders getObject() {
            return new Orders();
        }

        @Override
        public Class<?> getObjectType() {
            return Orders.class;
        }
    }

    class LockingClient extends Neighbor {

        LockingClient() {
            super("client", 0);
        }

        @Locked("'client'")
        Mono<String> send() {
            return Mono.just("sent");
        }
    }

    /** Takes its last lock after the HTTP resources have stopped, while Spring waits for the phase to end. */
    private final class AsynchronousWorker extends Neighbor {

        AsynchronousWorker() {
            super("worker", 0);
        }

        @Override
        public void stop(Runnable callback) {
            httpStopped.thenRun(() -> super.stop(callback));
        }
    }

    private final class HttpResources extends ReactorResourceFactory {

        HttpResources() {
            setUseGlobalResources(false);
            setShutdownQuietPeriod(Duration.ZERO);
        }

        @Override
        public void stop() {
            onStop("http");
            super.stop();
            httpStopped.complete(null);
        }
    }

    class Neighbor implements SmartLifecycle {

        private final String name;
        private final int phase;
        private boolean running;

        Neighbor(String name, int phase) {
            this.name = name;
            this.phase = phase;
        }

        @Override
        public void start() {
            running = true;
        }

        @Override
        public void stop() {
            onStop(name);
            running = false;
        }

        @Override
        public boolean isRunning() {
            return running;
        }

        @Override
        public int getPhase() {
            return phase;
        }
    }
}
