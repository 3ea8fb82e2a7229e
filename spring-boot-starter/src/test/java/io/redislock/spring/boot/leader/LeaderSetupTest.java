package io.redislock.spring.boot.leader;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.never;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.verifyNoInteractions;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Leader;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.aopalliance.intercept.MethodInterceptor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.LazyInitializationBeanFactoryPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.Lifecycle;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.support.PropertySourcesPlaceholderConfigurer;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Starts a leader among the different kinds of beans and locks. */
class LeaderSetupTest {

    private final Relay relay = new Relay();
    private final ApplicationContextRunner inMemory = LeaderContexts.inMemory().withBean(Relay.class, () -> relay);

    @Test
    void placeholderGivesTheKey() {
        inMemory.withPropertyValues("relay.key=relay:eu").run(context -> {
            assertThat(awaitTerm().key()).isEqualTo("relay:eu");
            assertThat(context.getBean(InMemoryLocks.class).query("relay:eu").block(PATIENCE)).isNotNull();
        });
        Await.until("the work is cancelled", () -> relay.cancels.get() == 1);
    }

    @Test
    void leadsWithLazyInitialization() {
        inMemory.withInitializer(context ->
                context.addBeanFactoryPostProcessor(new LazyInitializationBeanFactoryPostProcessor()))
                .run(context -> awaitTerm());
    }

    @Test
    void lazyLeaderRevealsAnotherAmongItsDependencies() {
        LeaderContexts.inMemory().withUserConfiguration(LazyBeans.class).run(context -> Await.until("both lead",
                () -> context.getBean(InMemoryLocks.class).inUse().held().size() == 2));
    }

    @Test
    void objectWithTwoBeanNamesIsOneCandidate() {
        inMemory.withBean("again", Relay.class, () -> relay).run(context -> {
            awaitTerm();
            assertThat(context.getBean(InMemoryLocks.class).inUse().waiting()).isEmpty();
        });
    }

    @Test
    void slowMethodDoesNotDelayTheStart() {
        CompletableFuture<Boolean> started = new CompletableFuture<>();
        Thread starter = Thread.currentThread();
        relay.work = () -> {
            assertThat(Thread.currentThread()).isNotSameAs(starter);
            started.join();
            return Mono.never();
        };
        inMemory.run(context -> {
            started.complete(true);
            awaitTerm();
            assertThat(relay.calls).hasValue(1);
        });
    }

    @Test
    void outageDoesNotDelayTheStart() {
        InMemoryLocks locks = new InMemoryLocks();
        locks.makeUnavailable();
        inMemory.withBean(InMemoryLocks.class, () -> locks).run(context -> {
            assertThat(context).hasNotFailed();
            assertThat(relay.calls).hasValue(0);

            locks.makeAvailable();

            awaitTerm();
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void methodIsCalledThroughTheProxy(boolean subclass) {
        AtomicInteger advised = new AtomicInteger();
        inMemory.withBean(BeanPostProcessor.class, () -> replacing(Relay.class, bean -> {
            ProxyFactory proxy = new ProxyFactory(bean);
            proxy.setProxyTargetClass(subclass);
            proxy.addAdvice((MethodInterceptor) call -> {
                advised.addAndGet(call.getMethod().getName().equals("get") ? 1 : 0);
                return call.proceed();
            });
            return proxy.getProxy();
        })).run(context -> {
            awaitTerm();
            assertThat(advised).hasValue(1);
        });
    }

    @Test
    void decoratedLocksSeeALockNamedLeader() {
        List<String> names = new CopyOnWriteArrayList<>();
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.key-prefix=" + UUID.randomUUID())
                .withBean(Relay.class, () -> relay)
                .withBean(BeanPostProcessor.class, () -> replacing(ReactiveRedisLocks.class,
                        bean -> new ForwardingLocks((ReactiveRedisLocks) bean) {
                            @Override
                            public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
                                return super.acquireOrFail(key, options).doOnNext(lock -> names.add(options.name()));
                            }

                            @Override
                            public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                                    Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
                                throw new UnsupportedOperationException();
                            }
                        }))
                .run(context -> awaitTerm());

        assertThat(names).containsExactly("leader");
    }

    @Test
    void runsWithoutATermIfLocksAreDisabled() {
        InMemoryLocks locks = new InMemoryLocks();
        locks.makeBusy("relay");
        CompletableFuture<Void> work = new CompletableFuture<>();
        relay.work = () -> Mono.fromFuture(work);
        inMemory.withPropertyValues("redislock.enabled=false").withBean(InMemoryLocks.class, () -> locks)
                .run(context -> Await.until("the work runs", () -> work.getNumberOfDependents() > 0));

        assertThat(relay.terms).isEmpty();
        Await.until("the work is cancelled", work::isCancelled);
    }

    @Test
    void dashDisablesAnyNumberOfMethodsAndNeedsNoLocks() {
        runWithoutDelays(LeaderContexts.withoutLocks().withPropertyValues("relay.key=-")
                .withBean("one", Relay.class, () -> relay).withBean("two", Relay.class));

        assertThat(relay.calls).hasValue(0);
    }

    @Test
    void mockFromABeanMethodIsSkipped() {
        Relay mock = mock(Relay.class);

        runWithoutDelays(inMemory.withBean("mock", Relay.class, () -> mock));

        verifyNoInteractions(mock);
        assertThat(relay.calls).hasValue(1);
    }

    @Test
    void mockedLocksElectNobody() {
        ReactiveRedisLocks mock = mock(ReactiveRedisLocks.class);

        runWithoutDelays(inMemory.withBean(ReactiveRedisLocks.class, () -> mock));

        assertThat(relay.calls).hasValue(0);
    }

    @Test
    void workIsCancelledBeforeItsBeansDependencyStops() {
        LeaderContexts.inMemory().withBean(Broker.class).withBean(Publisher.class).run(context -> {
            Broker broker = context.getBean(Broker.class);
            Await.until("the work runs", () -> broker.events.contains("work"));

            context.stop();

            assertThat(broker.events).containsExactly("start", "work", "cancel", "stop");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void workIsCancelledBeforeAnIndirectDependencyStops(boolean autoStartup) {
        Broker broker = new Broker();
        broker.autoStartup = autoStartup;
        LeaderContexts.inMemory().withBean("broker", Broker.class, () -> broker)
                .withBean("service", Object.class, Object::new, bean -> bean.setDependsOn("broker"))
                .withBean("leader", Publisher.class, () -> new Publisher(broker), bean -> bean.setDependsOn("service"))
                .run(context -> {
                    Await.until("the work runs", () -> broker.events.contains("work"));
                    assertThat(broker.isRunning()).isEqualTo(autoStartup);
                    broker.start();
                    context.stop();
                    assertThat(broker.events).endsWith("cancel", "stop");
                });
    }

    @ParameterizedTest
    @ValueSource(strings = {"session", "broker"})
    void candidateStartsNoBean(String dependency) {
        InMemoryLocks locks = new InMemoryLocks();
        locks.makeBusy("relay");
        Lifecycle session = mock(Lifecycle.class);
        Broker broker = new Broker();
        broker.autoStartup = false;
        LeaderContexts.withoutLocks().withBean(InMemoryLocks.class, () -> locks)
                .withBean("session", Lifecycle.class, () -> session)
                .withBean("broker", Broker.class, () -> broker, bean -> bean.setDependsOn("session"))
                .withBean(Relay.class, () -> relay, bean -> bean.setDependsOn(dependency))
                .run(context -> verify(session, never()).start());
        assertThat(broker.events).isEmpty();
    }

    @Test
    void candidateKeepsTheJvmAliveWhileItsContextRuns() {
        Set<Thread> before = Thread.getAllStackTraces().keySet();
        Supplier<List<Thread>> keepers = () -> Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> !thread.isDaemon() && !before.contains(thread)).toList();
        inMemory.withPropertyValues("relay.key=-").run(context -> assertThat(keepers.get()).isEmpty());
        inMemory.run(context -> {
            assertThat(keepers.get()).hasSize(1);
            context.stop();
            Await.until("the thread ends", () -> keepers.get().isEmpty());
            context.start();
            assertThat(keepers.get()).hasSize(1);
        });
        Await.until("the thread ends", () -> keepers.get().isEmpty());
    }

    @Test
    void dashFromAPlaceholderConfigurerDisablesTheMethod() {
        Properties own = new Properties();
        own.setProperty("relay.key", "-");
        PropertySourcesPlaceholderConfigurer configurer = new PropertySourcesPlaceholderConfigurer();
        configurer.setProperties(own);
        runWithoutDelays(inMemory.withBean(PropertySourcesPlaceholderConfigurer.class, () -> configurer));
        assertThat(relay.calls).hasValue(0);
    }

    private RedisLock awaitTerm() {
        Await.until("a term begins", () -> !relay.terms.isEmpty());
        return relay.terms.get(0);
    }

    /** In virtual time, a leader has been called by the end of the startup. */
    private static void runWithoutDelays(ApplicationContextRunner runner) {
        VirtualTimeScheduler.getOrSet();
        try {
            runner.run(context -> assertThat(context).hasNotFailed());
        } finally {
            VirtualTimeScheduler.reset();
        }
    }

    static BeanPostProcessor replacing(Class<?> type, UnaryOperator<Object> replacement) {
        return new BeanPostProcessor() {
            @Override
            public Object postProcessAfterInitialization(Object bean, String name) {
                return type.isInstance(bean) ? replacement.apply(bean) : bean;
            }
        };
    }

    @Lazy
    static class LazyBeans {

        @Bean
        Supplier<Flux<?>> hidden() {
            return new Relay();
        }

        @Bean
        Publisher publisher(Supplier<Flux<?>> hidden) {
            return new Publisher(new Broker());
        }
    }

    record Publisher(Broker broker) {

        @Leader("publisher")
        private Mono<Void> publish() {
            return Mono.<Void>never().doOnRequest(demand -> broker.events.add("work"))
                    .doOnCancel(() -> broker.events.add("cancel"));
        }
    }

    static class Broker implements SmartLifecycle {

        private final List<String> events = new CopyOnWriteArrayList<>();
        private boolean autoStartup = true;

        @Override
        public boolean isAutoStartup() {
            return autoStartup;
        }

        @Override
        public void start() {
            events.add("start");
        }

        @Override
        public void stop() {
            events.add("stop");
        }

        @Override
        public boolean isRunning() {
            return events.contains("start") && !events.contains("stop");
        }
    }
}
