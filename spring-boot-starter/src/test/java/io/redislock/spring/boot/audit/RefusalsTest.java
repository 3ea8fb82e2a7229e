package io.redislock.spring.boot.audit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.aopalliance.intercept.MethodInterceptor;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.autoproxy.AbstractAutoProxyCreator;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.annotation.AnnotationMatchingPointcut;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Mono;

/** Code that would run unlocked or lose runs is refused, unless it says that it is meant that way. */
@ExtendWith(OutputCaptureExtension.class)
class RefusalsTest {

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(
                    ClassUtils.resolveClassName("io.redislock.spring.boot.LockedAutoConfiguration", null),
                    ClassUtils.resolveClassName("io.redislock.spring.boot.PropertyWarningsAutoConfiguration", null)))
            .withBean(InMemoryLocks.class, InMemoryLocks::new);

    @Test
    void oneFailureNamesEveryMistakeWithItsMethodAndItsFix() {
        runner.withBean(Invalid.class).withBean(SelfCalling.class).withBean(Careless.class)
                .withPropertyValues("redislock.expiry=30").run(context -> {
                    assertThat(Refusal.linesOf(context)).satisfiesExactlyInAnyOrder(
                            line -> assertThat(line).contains("Invalid.blocking", "BlockingLocks"),
                            line -> assertThat(line).contains("Invalid.renewing", "autoRenew = \"true\"",
                                    "always renewed", "the longest time that the work may take"),
                            line -> assertThat(line).contains("SelfCalling.pay", "another bean", "\"self-call\""),
                            line -> assertThat(line).contains("Careless.nightly", "initialDelay", "\"repeated-job\""),
                            line -> assertThat(line).contains("Careless.hold", "60s", "\"missing-unit\""),
                            line -> assertThat(line).contains("Careless.literal", "outside the quotes",
                                    "\"literal-key\""));
                    assertThat(context).getFailure().hasMessageContainingAll("7 mistakes", "redislock.expiry=30");
                });
    }

    @Test
    void methodWithAnInvalidAnnotationDoesNotRunDuringTheRestOfTheStartup() {
        AtomicInteger runs = new AtomicInteger();

        runner.withBean(Invalid.class).withBean(AtomicInteger.class, () -> runs).withBean(EarlyCaller.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("Invalid.blocking"));

        assertThat(runs).hasValue(0);
    }

    @ParameterizedTest
    @ValueSource(classes = {SelfCalling.class, Careless.class, Invalid.class})
    void lazyBeanIsRefusedEachTimeItIsAskedFor(Class<?> type) {
        runner.withInitializer(context -> context.addBeanFactoryPostProcessor(
                beans -> beans.getBeanDefinition("lazy").setLazyInit(true))).withBean("lazy", type).run(context -> {
                    assertThat(context).hasNotFailed();
                    assertThatThrownBy(() -> context.getBean("lazy")).hasMessageContaining("@Locked on");
                    assertThatThrownBy(() -> context.getBean("lazy")).hasMessageContaining("@Locked on");
                });
    }

    @Test
    void cronThatIsAnExpressionNeedsAHoldToo() {
        runner.withBean(ComputedCron.class).run(context -> assertThat(Refusal.linesOf(context)).singleElement()
                .asString().contains("ComputedCron.plain", "${placeholders}", "\"repeated-job\""));
    }

    @Test
    void quotedPositionIsRefusedButNotAWordThatBeginsLikeAParameter() {
        runner.withBean(Quoted.class).run(context -> assertThat(Refusal.linesOf(context)).singleElement().asString()
                .contains("Quoted.byPosition", "outside the quotes"));
    }

    @Test
    void namesAllowEveryFormOfAKeyMistake() {
        runner.withBean(Intended.class).run(context -> {
            Intended bean = context.getBean(Intended.class);
            Object instance = new Object();

            assertThat(bean.perInstance(instance).block(Await.PATIENCE)).isEqualTo("cache:" + instance);
            assertThat(bean.paths(List.of(List.of("a", "b"))).block(Await.PATIENCE)).isEqualTo("a,b");
        });
    }

    @Test
    void namesAllowTheCodeSilently(CapturedOutput log) {
        runner.withBean(Intended.class).run(context -> {
            Intended bean = context.getBean(Intended.class);

            assertThat(bean.pay().block(Await.PATIENCE)).isEqualTo("pay");
            assertThat(bean.path(List.of("a", "b")).block(Await.PATIENCE)).isEqualTo("a,b");
            assertThat(bean.optional(null).block(Await.PATIENCE)).isEqualTo("order:null");
        });

        assertThat(FlushedLog.read(log)).doesNotContain("@Locked");
    }

    @Test
    void correctNeighborsStartSilently(CapturedOutput log) {
        runner.withBean(Neighbors.class).withPropertyValues("hold=0s", "redislock.expiry=30s",
                "redislock.wait-at-most=0").run(context -> assertThat(context).hasNotFailed());

        assertThat(FlushedLog.read(log)).doesNotContain("@Locked", "no unit");
    }

    @ParameterizedTest
    @ValueSource(strings = {"expiry=30", "auto-renew=999", "wait-at-most=1", "drain-timeout=20",
        "single-flight-expiry=5", "single-flight-wait=60"})
    void propertyThatLooksLikeSecondsIsRefused(String property) {
        runner.withPropertyValues("redislock." + property).run(context ->
                assertThat(context).getFailure().hasMessageContainingAll(property + " has no unit", "s for seconds"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"expiry=1000", "retry-delay=200", "command-timeout=500"})
    void propertyThatLooksLikeMillisecondsIsOnlyLogged(String property, CapturedOutput log) {
        runner.withPropertyValues("redislock." + property).run(context -> assertThat(context).hasNotFailed());

        assertThat(log).containsOnlyOnce(property + " has no unit");
    }

    @Test
    void keyThatWouldLoseUpdatesOrDropCallsFailsEachCall() {
        runner.withBean(Keys.class).run(context -> {
            Keys keys = context.getBean(Keys.class);

            assertFails(keys::waiting, List.of(1, 2), "\"collection-key\"");
            assertFails(keys::waiting, Mono.just(7), "\"async-key\"");
            assertFails(keys::waiting, new Bytes(), "\"identity-key\"");
            assertFails(keys::skipping, null, "\"null-key\"");
            assertFails(keys::skippingByProperty, new Order(null), "\"null-key\"");
        });
    }

    @Test
    void keyThatOnlyMentionsNullOrOnlyWaitsStillLocks() {
        runner.withBean(Keys.class).run(context -> {
            Keys keys = context.getBean(Keys.class);

            assertThat(keys.waiting(null).block(Await.PATIENCE)).isEqualTo("order:null");
            assertThat(keys.skipping("annulled").block(Await.PATIENCE)).isEqualTo("order:annulled");
            assertThat(keys.skipping(new Order(null)).block(Await.PATIENCE)).isEqualTo("order:Order[id=null]");
            assertThat(keys.labelled("7").block(Await.PATIENCE)).isEqualTo("order#id:7");
        });
    }

    @Test
    void frozenProxyIsRefusedOnlyWithAdviceOutsideTheLock(CapturedOutput log) {
        BeanPostProcessor freezing = new BeanPostProcessor() {
            @Override
            public Object postProcessAfterInitialization(Object bean, String name) {
                if (bean instanceof AbstractAutoProxyCreator creator) {
                    creator.setFrozen(true);
                }
                return bean;
            }
        };
        ApplicationContextRunner frozen = runner.withBean(Neighbors.class).withPropertyValues("hold=1m")
                .withInitializer(context -> context.getBeanFactory().addBeanPostProcessor(freezing));
        DefaultPointcutAdvisor outer = new DefaultPointcutAdvisor(
                AnnotationMatchingPointcut.forMethodAnnotation(Locked.class),
                (MethodInterceptor) call -> call.proceed());
        outer.setOrder(0);

        frozen.run(context -> assertThat(context.getBean(Neighbors.class).pay().block(Await.PATIENCE)).isNotNull());
        assertThat(FlushedLog.read(log)).doesNotContain("@Locked");
        frozen.withBean(DefaultPointcutAdvisor.class, () -> outer,
                bean -> bean.setRole(BeanDefinition.ROLE_INFRASTRUCTURE)).run(context ->
                assertThat(context).getFailure().hasMessageContainingAll("Neighbors.pay", "\"frozen-proxy\""));
    }

    private static <T> void assertFails(Function<T, Mono<String>> method, @Nullable T argument, String name) {
        for (int call = 0; call < 2; call++) {
            assertThatIllegalArgumentException().isThrownBy(() -> method.apply(argument).block(Await.PATIENCE))
                    .withMessageContaining(name);
        }
    }

    private static Mono<String> heldKey() {
        return RedisLock.current().map(RedisLock::key);
    }

    static class Invalid {

        @Locked("'key'")
        void blocking(AtomicInteger runs) {
            runs.incrementAndGet();
        }

        @Locked(value = "'key'", autoRenew = "true")
        Mono<String> renewing() {
            return heldKey();
        }
    }

    record EarlyCaller(Invalid bean, AtomicInteger runs) implements InitializingBean {

        @Override
        public void afterPropertiesSet() {
            bean.blocking(runs);
        }
    }

    static class SelfCalling {

        @Locked("'pay'")
        Mono<String> pay() {
            return heldKey();
        }

        Mono<String> checkOut() {
            return pay();
        }
    }

    static class Careless {

        @Scheduled(cron = "0 0 3 * * *")
        @Scheduled(initialDelay = 0)
        @Locked("'nightly'")
        Mono<String> nightly() {
            return heldKey();
        }

        @Locked(value = "'hold'", atLeast = "60")
        Mono<String> hold() {
            return heldKey();
        }

        @Locked(value = "'order:#id'", skipIfBusy = true)
        Mono<String> literal(String id) {
            return heldKey();
        }
    }

    static class ComputedCron {

        @Scheduled(cron = "#{@schedules.nightly}")
        @Locked("'plain'")
        Mono<String> plain() {
            return heldKey();
        }

        @Scheduled(cron = "#{@schedules.nightly}")
        @Locked(value = "'holding'", skipIfBusy = true, atLeast = "12h")
        Mono<String> holding() {
            return heldKey();
        }
    }

    static class Quoted {

        @Locked(value = "'order:#p0'", skipIfBusy = true)
        Mono<String> byPosition(String id) {
            return heldKey();
        }

        @Locked(value = "'chat:#incidents'", skipIfBusy = true)
        Mono<String> announce(String incident) {
            return heldKey();
        }
    }

    static class Intended {

        @Locked(value = "'cache:' + #cache", suppressWarnings = "identity-key")
        Mono<String> perInstance(Object cache) {
            return heldKey();
        }

        @Locked(keys = "#paths", suppressWarnings = "collection-key")
        Mono<String> paths(List<List<String>> paths) {
            return heldKey();
        }

        @Locked(value = "'pay'", waitAtMost = "500", suppressWarnings = {"self-call", "missing-unit"})
        Mono<String> pay() {
            return heldKey();
        }

        Mono<String> checkOut() {
            return pay();
        }

        @Scheduled(fixedRate = 1000)
        @Locked(value = "'poll'", skipIfBusy = true, atLeast = "5m", suppressWarnings = "skipped-runs")
        Mono<String> poll() {
            return heldKey();
        }

        @Locked(value = "#segments", suppressWarnings = "collection-key")
        Mono<String> path(List<String> segments) {
            return heldKey();
        }

        @Locked(value = "'order:' + #id", skipIfBusy = true, suppressWarnings = "null-key")
        Mono<String> optional(@Nullable String id) {
            return heldKey();
        }

        @Locked(value = "'channel:#id'", skipIfBusy = true, suppressWarnings = "literal-key")
        Mono<String> literal(String id) {
            return heldKey();
        }
    }

    static class Neighbors {

        @Locked(value = "'pay'", waitAtMost = "500ms")
        Mono<String> pay() {
            return heldKey();
        }

        @Locked("'pay'")
        Mono<String> checkOut() {
            return pay();
        }

        @Scheduled(cron = "0 0 3 * * *")
        @Locked(value = "'nightly'", skipIfBusy = true, atLeast = "${hold}")
        Mono<String> nightly() {
            return heldKey();
        }

        @Scheduled(cron = "0 0 3 * * *")
        @Locked(value = "'warm-up'", permits = 2)
        Mono<String> onEachInstanceButTwoAtATime() {
            return heldKey();
        }

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'poll'", skipIfBusy = true)
        Mono<String> poll() {
            return heldKey();
        }
    }

    record Order(@Nullable String id) {
    }

    static class Bytes {

        @Override
        public String toString() {
            return "<Bytes@%x>".formatted(System.identityHashCode(this));
        }
    }

    static class Keys {

        @Locked("'order:' + #id")
        Mono<String> waiting(@Nullable Object id) {
            return heldKey();
        }

        @Locked(value = "'order:' + #id", skipIfBusy = true)
        Mono<String> skipping(@Nullable Object id) {
            return heldKey();
        }

        @Locked(value = "'order:' + #order.id", skipIfBusy = true)
        Mono<String> skippingByProperty(Order order) {
            return heldKey();
        }

        @Locked(value = "'order#id:' + #id", skipIfBusy = true)
        Mono<String> labelled(String id) {
            return heldKey();
        }
    }
}
