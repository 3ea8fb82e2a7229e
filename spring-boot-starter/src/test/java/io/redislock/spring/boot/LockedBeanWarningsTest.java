package io.redislock.spring.boot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.RETURNS_MOCKS;
import static org.mockito.Mockito.mock;

import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.audit.LockedAuditTest;
import io.redislock.spring.boot.audit.OptionalDependencyBase;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.event.EventListener;
import org.springframework.core.OverridingClassLoader;
import org.springframework.jms.annotation.JmsBootstrapConfiguration;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.config.JmsListenerContainerFactory;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.reactive.function.client.WebClient;
import org.springframework.web.reactive.function.client.support.WebClientAdapter;
import org.springframework.web.service.annotation.PostExchange;
import org.springframework.web.service.invoker.HttpServiceProxyFactory;
import reactor.core.publisher.Mono;

/** What can be right starts, with a warning if it may be wrong. */
@ExtendWith(OutputCaptureExtension.class)
class LockedBeanWarningsTest {

    private final ApplicationContextRunner runner = new ApplicationContextRunner().withAllowCircularReferences(true)
            .withConfiguration(AutoConfigurations.of(LockedAutoConfiguration.class, AopAutoConfiguration.class))
            .withBean(InMemoryLocks.class, InMemoryLocks::new);
    private final ApplicationContextRunner listening = runner.withUserConfiguration(JmsBootstrapConfiguration.class)
            .withBean("jmsListenerContainerFactory", JmsListenerContainerFactory.class,
                    () -> mock(JmsListenerContainerFactory.class, RETURNS_MOCKS));

    @ParameterizedTest
    @ValueSource(classes = {CircularJob.class, CircularListener.class, CircularEventListener.class})
    void circularBeanThatNoPostProcessorCallsIsQuiet(Class<? extends Job> job, CapturedOutput output) {
        assertLocksQuietly(runner.withBean(job), output);
    }

    @Test
    void circularJobThatIsDisabledIsQuiet(CapturedOutput output) {
        assertLocksQuietly(runner.withBean(CircularJob.class).withBean(ScheduledAnnotationBeanPostProcessor.class)
                .withPropertyValues("cron=-"), output);
    }

    @Test
    void circularListenerIsRejected() {
        listening.withBean(CircularListener.class).run(context -> assertThat(context).getFailure()
                .hasMessageContainingAll("CircularListener.run", "circular reference", "@JmsListener", "@Lazy"));
    }

    @Test
    void circularListenerThatStartsLaterIsRejectedUnlessItIsIntended(CapturedOutput output) {
        ApplicationContextRunner idle = listening.withPropertyValues("spring.jms.listener.auto-startup=false");

        assertLocksQuietly(idle.withBean(IntendedCircularListener.class), output);
        idle.withBean(CircularListener.class).run(context -> assertThat(context).getFailure()
                .hasMessageContainingAll("@JmsListener would call it without its proxy", "\"listener\""));
    }

    @Test
    void listenerOutsideACycleIsQuiet(CapturedOutput output) {
        assertLocksQuietly(listening.withBean(Listener.class), output);
    }

    @ParameterizedTest
    @ValueSource(classes = {OfTwoInterfacesWithOneKey.class, WithMoreKeysThanItsComposedLock.class,
        OfAnInterfaceAndItsRefinement.class})
    void locksThatTheAppliedOneIncludesAreNoConflict(Class<? extends Job> job, CapturedOutput output) {
        assertLocksQuietly(runner.withBean(job), output);
    }

    @Test
    void aReadLockDoesNotIncludeAnExclusiveOne() {
        runner.withBean(ReaderAndWriter.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("different lock"));
    }

    @Test
    void defaultMethodOfAClientThatCallsALockedOneIsRejected() {
        runner.withBean(RetryingApi.class, () -> clients().createClient(RetryingApi.class))
                .run(context -> assertThat(context).getFailure()
                        .hasMessageContaining("RetryingApi.placeTwice calls it on this"));
    }

    @Test
    void constructorThatNamesAMissingClassDoesNotFailTheStart() throws ClassNotFoundException {
        ClassLoader incomplete = new OverridingClassLoader(getClass().getClassLoader()) {

            @Override
            protected boolean isEligibleForOverriding(String name) {
                return name.startsWith(OptionalDependencyBase.class.getName());
            }

            @Override
            public Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
                if (name.endsWith("$Missing")) {
                    throw new ClassNotFoundException(name);
                }
                return super.loadClass(name, resolve);
            }
        };

        runner.withClassLoader(incomplete).withBean(incomplete.loadClass(OptionalDependencyBase.Bean.class.getName()))
                .run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    @SuppressWarnings("deprecation") // libraries still call these
    void objectWithoutANameMayBePostProcessed() {
        runner.run(context -> {
            Object plain = context.getAutowireCapableBeanFactory()
                    .applyBeanPostProcessorsBeforeInitialization(new Listener(), null);
            Job job = (Job) context.getAutowireCapableBeanFactory()
                    .applyBeanPostProcessorsAfterInitialization(plain, null);

            assertThat(job.run().block(Await.PATIENCE)).isTrue();
        });
    }

    @Test
    void controllerAndClientThatShareALockedInterfaceDrawOneWarning(CapturedOutput output) {
        runner.withBean("server", OrderController.class).withBean("client", OrderApi.class, this::client)
                .run(context -> assertThat(context).hasNotFailed());

        assertThat(output).containsOnlyOnce("the controller 'server' and the client 'client'")
                .contains("Move @Locked from the interface to the controller");
    }

    @Test
    void controllerOrClientAloneIsQuiet(CapturedOutput output) {
        runner.withBean(OrderController.class).run(context -> assertThat(context).hasNotFailed());
        runner.withBean(OrderApi.class, this::client).run(context -> assertThat(context).hasNotFailed());

        assertThat(output).doesNotContain("@Locked");
    }

    @Test
    void misspeltSuppressionIsNamed(CapturedOutput output) {
        runner.withBean(Misspelt.class).run(context -> assertThat(context).hasNotFailed());

        assertThat(output).containsOnlyOnce("suppressWarnings does not know \"selfcall\"");
    }

    private OrderApi client() {
        return clients().createClient(OrderApi.class);
    }

    private static HttpServiceProxyFactory clients() {
        return HttpServiceProxyFactory.builderFor(WebClientAdapter.create(WebClient.builder()
                .exchangeFunction(request -> Mono.empty()).build())).build();
    }

    private static void assertLocksQuietly(ApplicationContextRunner application, CapturedOutput output) {
        application.run(context -> assertThat(context.getBean(Job.class).run().block(Await.PATIENCE)).isTrue());
        assertThat(output).doesNotContain("@Locked");
    }

    interface Job {

        /** Whether it runs under a lock. */
        Mono<Boolean> run();
    }

    static class CircularJob implements Job {

        @Autowired
        Job self;

        @Override
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "12h")
        @Scheduled(cron = "${cron:0 0 3 * * *}")
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    static class Listener implements Job {

        @Override
        @Locked(value = "'job'", suppressWarnings = "message-listener")
        @JmsListener(destination = "orders")
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    static class CircularListener implements Job {

        @Autowired
        Job self;

        @Override
        @Locked(value = "'job'", suppressWarnings = "message-listener")
        @JmsListener(destination = "orders")
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    static class IntendedCircularListener implements Job {

        @Autowired
        Job self;

        @Override
        @Locked(value = "'job'", suppressWarnings = {"message-listener", "listener"})
        @JmsListener(destination = "orders")
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    static class CircularEventListener implements Job {

        @Autowired
        Job self;

        @Override
        @Locked("'job'")
        @EventListener(String.class)
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    interface QuickJob extends Job {

        @Override
        @Locked(value = "'job'", expiry = "5s")
        Mono<Boolean> run();
    }

    interface SlowJob extends Job {

        @Override
        @Locked(value = "'job'", expiry = "5m")
        Mono<Boolean> run();
    }

    static class OfTwoInterfacesWithOneKey implements QuickJob, SlowJob {

        @Override
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    static class WithMoreKeysThanItsComposedLock implements Job {

        @Override
        @LockedAuditTest.LocksOrders
        @Locked(keys = {"'orders'", "'stock'"})
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    interface RefinedJob extends QuickJob {

        @Override
        @Locked("'refined'")
        Mono<Boolean> run();
    }

    static class OfAnInterfaceAndItsRefinement implements QuickJob, RefinedJob {

        @Override
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    interface ReadingJob extends Job {

        @Override
        @Locked(value = "'job'", readLock = true)
        Mono<Boolean> run();
    }

    static class ReaderAndWriter implements ReadingJob, SlowJob {

        @Override
        public Mono<Boolean> run() {
            return Mono.empty();
        }
    }

    static class Misspelt {

        @Locked(value = "'job'", suppressWarnings = "selfcall")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    interface OrderApi {

        @Locked("'order'")
        @PostExchange("/orders")
        Mono<String> place();
    }

    interface RetryingApi extends OrderApi {

        default Mono<String> placeTwice() {
            return place().retry(1);
        }
    }

    @RestController
    static class OrderController implements OrderApi {

        @Override
        public Mono<String> place() {
            return Mono.just("placed");
        }
    }
}
