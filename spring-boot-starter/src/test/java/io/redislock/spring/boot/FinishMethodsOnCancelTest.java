package io.redislock.spring.boot;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.UUID;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.reactivestreams.Publisher;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.ReactiveTypeDescriptor;
import reactor.adapter.JdkFlowAdapter;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.test.StepVerifier;

/** Which work outlasts a cancel under {@code redislock.finish-methods-on-cancel}, and how a method opts out. */
class FinishMethodsOnCancelTest {

    private static final String METHODS_FINISH = "redislock.finish-methods-on-cancel=true";
    private static final String ALL_FINISH = "redislock.finish-on-cancel=true";

    private final String key = UUID.randomUUID().toString();
    private final ApplicationContextRunner onRedis = Contexts.on(RedisServer.shared()).withBean(Methods.class);
    private final ApplicationContextRunner withoutLocks = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(LockedAutoConfiguration.class)).withBean(Methods.class);

    @BeforeAll
    static void registerTask() {
        ReactiveAdapterRegistry.getSharedInstance().registerReactiveType(
                ReactiveTypeDescriptor.singleOptionalValue(Task.class, () -> new Task(Mono.empty())),
                task -> ((Task) task).result(), publisher -> new Task(Mono.from(publisher)));
    }

    @Test
    void methodStopsByDefault() {
        onRedis.run(context -> assertStops(context, work -> methods(context).mono(key, work)));
    }

    @Test
    void methodsWithAtMostOneResultFinish() {
        onRedis.withPropertyValues(METHODS_FINISH).run(context -> {
            assertFinishes(context, work -> methods(context).mono(key, work));
            assertFinishes(context, work -> methods(context).twoKeys(key, work));
            assertFinishes(context, work -> methods(context).task(key, work).result());
        });
    }

    @Test
    void streamsStopUnlessTheyAskToFinish() {
        onRedis.withPropertyValues(METHODS_FINISH).run(context -> {
            assertStops(context, work -> methods(context).flux(key, work));
            assertStops(context, work -> methods(context).publisher(key, work));
            assertStops(context, work -> JdkFlowAdapter.flowPublisherToFlux(methods(context).jdkPublisher(key, work)));
            assertFinishes(context, work -> methods(context).finishingFlux(key, work));
        });
    }

    @Test
    void callsOnLocksStop() {
        onRedis.withPropertyValues(METHODS_FINISH).run(context -> {
            assertThat(locks(context).defaults().isFinishOnCancel()).isFalse();
            assertStops(context, work -> locks(context).withLock(key, lock -> work));
        });
    }

    @Test
    void stopOnCancelOptsOutOfBothProperties() {
        onRedis.withPropertyValues(METHODS_FINISH, ALL_FINISH).run(context -> {
            ReactiveRedisLocks locks = locks(context);

            assertFinishes(context, work -> methods(context).flux(key, work));
            assertStops(context, work -> methods(context).stoppingMono(key, work));
            assertStops(context, work -> methods(context).stoppingFlux(key, work));
            assertStops(context, work -> locks.withLock(key, locks.defaults().stopOnCancel(), lock -> work));
        });
    }

    @Test
    void propertyAppliesToTheApplicationsOwnLocks() {
        onRedis.withBean(InMemoryLocks.class).withPropertyValues(METHODS_FINISH).run(context -> {
            assertThat(locks(context)).isInstanceOf(InMemoryLocks.class);
            assertFinishes(context, work -> methods(context).mono(key, work));
            assertStops(context, work -> methods(context).flux(key, work));
        });
    }

    @Test
    void onlyTheAttributeOverridesTheDefaultsOfTheApplicationsOwnLocks() {
        withoutLocks.withBean(InMemoryLocks.class, () -> new InMemoryLocks(LockOptions.defaults().finishOnCancel()))
                .withPropertyValues("redislock.finish-methods-on-cancel=false").run(context -> {
                    assertFinishes(context, work -> methods(context).mono(key, work));
                    assertStops(context, work -> methods(context).stoppingMono(key, work));
                });
    }

    @Test
    void invalidValueFailsTheStartup() {
        withoutLocks.withBean(InMemoryLocks.class)
                .withPropertyValues("redislock.finish-methods-on-cancel=ture")
                .run(context -> assertThat(context).getFailure()
                        .hasStackTraceContaining("redislock.finish-methods-on-cancel"));
    }

    @Test
    void outerTimeoutNeitherStopsTheMethodNorFreesItsKey() {
        withoutLocks.withBean(InMemoryLocks.class).withPropertyValues(METHODS_FINISH)
                .run(context -> {
                    Sinks.One<String> work = Sinks.one();
                    Sinks.Empty<Void> timeIsUp = Sinks.empty();

                    StepVerifier.create(methods(context).mono(key, work.asMono()).timeout(timeIsUp.asMono()))
                            .then(() -> Await.until("the work begins", () -> work.currentSubscriberCount() == 1))
                            .then(timeIsUp::tryEmitEmpty)
                            .expectError(TimeoutException.class).verify(PATIENCE);

                    assertRunsUnderLockUntilItEnds(context, work);
                });
    }

    @Test
    void cancelDoesNotReachAStoppingMethodInsideOneThatFinishes() {
        onRedis.withPropertyValues(METHODS_FINISH).run(context -> assertFinishes(context,
                work -> methods(context).mono("outer:" + key, methods(context).stoppingMono(key, work))));
    }

    @Test
    void methodFinishesInsideOneThatStopsAndKeepsItsLockToo() {
        onRedis.withPropertyValues(METHODS_FINISH).run(context -> assertFinishes(context,
                work -> methods(context).stoppingMono(key, methods(context).mono("inner:" + key, work))));
    }

    private void assertFinishes(ApplicationContext context, Function<Mono<String>, Publisher<?>> call) {
        assertRunsUnderLockUntilItEnds(context, beginAndCancel(call));
    }

    private void assertRunsUnderLockUntilItEnds(ApplicationContext context, Sinks.One<String> work) {
        assertThat(isLocked(context)).isTrue();
        assertThat(work.currentSubscriberCount()).isOne();
        work.tryEmitValue("done");
        Await.until("the release", () -> !isLocked(context));
    }

    private void assertStops(ApplicationContext context, Function<Mono<String>, Publisher<?>> call) {
        Sinks.One<String> work = beginAndCancel(call);
        Await.until("the work stops", () -> work.currentSubscriberCount() == 0);
        Await.until("the release", () -> !isLocked(context));
    }

    private static Sinks.One<String> beginAndCancel(Function<Mono<String>, Publisher<?>> call) {
        Sinks.One<String> work = Sinks.one();
        Disposable caller = Flux.from(call.apply(work.asMono())).subscribe();
        Await.until("the work begins", () -> work.currentSubscriberCount() == 1);
        caller.dispose();
        return work;
    }

    private boolean isLocked(ApplicationContext context) {
        return locks(context).query(key).blockOptional(PATIENCE).isPresent();
    }

    private static ReactiveRedisLocks locks(ApplicationContext context) {
        return context.getBean(ReactiveRedisLocks.class);
    }

    private static Methods methods(ApplicationContext context) {
        return context.getBean(Methods.class);
    }

    /** Stands for the single-valued types of other libraries, such as RxJava's Maybe. */
    record Task(Mono<?> result) {
    }

    static class Methods {

        @Locked("#key")
        Mono<String> mono(String key, Mono<String> work) {
            return work;
        }

        @Locked(keys = {"#key", "'other:' + #key"})
        Mono<Void> twoKeys(String key, Mono<String> work) {
            return work.then();
        }

        @Locked("#key")
        Task task(String key, Mono<String> work) {
            return new Task(work);
        }

        @Locked("#key")
        Flux<String> flux(String key, Mono<String> work) {
            return work.flux();
        }

        @Locked("#key")
        Publisher<String> publisher(String key, Mono<String> work) {
            return work;
        }

        @Locked("#key")
        Flow.Publisher<String> jdkPublisher(String key, Mono<String> work) {
            return JdkFlowAdapter.publisherToFlowPublisher(work);
        }

        @Locked(value = "#key", finishOnCancel = true)
        Flux<String> finishingFlux(String key, Mono<String> work) {
            return work.flux();
        }

        @Locked(value = "#key", stopOnCancel = true)
        Mono<String> stoppingMono(String key, Mono<String> work) {
            return work;
        }

        @Locked(value = "#key", stopOnCancel = true)
        Flux<String> stoppingFlux(String key, Mono<String> work) {
            return work.flux();
        }
    }
}
