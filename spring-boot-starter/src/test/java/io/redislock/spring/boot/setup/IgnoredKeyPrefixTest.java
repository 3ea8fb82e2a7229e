package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.mock;

import io.lettuce.core.RedisClient;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Mono;

/** A locks bean that one module adds for itself replaces the starter's bean for all modules. */
@ExtendWith(OutputCaptureExtension.class)
class IgnoredKeyPrefixTest {

    private static final String WARNING = "redislock.key-prefix does not apply";
    private static final RedisClient CLIENT = RedisClient.create(RedisServer.shared().uri());

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared());
    private final ApplicationContextRunner prefixed = runner.withPropertyValues("redislock.keyPrefix=shop:");

    @AfterAll
    static void shutDownClient() {
        CLIENT.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "billing:", "shop:billing:"})
    void ownBeanWithAnotherPrefixIsLogged(String prefix, CapturedOutput log) {
        prefixed.withBean("billingLocks", ReactiveRedisLocks.class, () -> locks(prefix))
                .run(context -> assertThat(context).hasNotFailed());

        assertThat(FlushedLog.read(log).lines().filter(line -> line.contains(WARNING))).singleElement().asString()
                .contains("billingLocks", "@Bean(defaultCandidate = false)", "#changing-keys-or-servers");
    }

    @Test
    void primaryBeanDecides(CapturedOutput log) {
        assertStarts(prefixed.withBean("shopLocks", ReactiveRedisLocks.class, () -> locks("shop:")).withBean(
                "billingLocks", ReactiveRedisLocks.class, () -> locks("billing:"), bean -> bean.setPrimary(true)));

        assertThat(FlushedLog.read(log)).contains(WARNING, "[billingLocks]");
    }

    @Test
    void suggestedDeclarationKeepsTheStartersLocks(CapturedOutput log) {
        String key = UUID.randomUUID().toString();
        prefixed.withBean(Orders.class).withBean("billingLocks", ReactiveRedisLocks.class, () -> locks("billing:"),
                bean -> ((AbstractBeanDefinition) bean).setDefaultCandidate(false)).run(context -> {
                    Mono<Boolean> exists = context.getBean(ReactiveStringRedisTemplate.class).hasKey("shop:" + key);

                    assertThat(context.getBean(Orders.class).pay(key, exists).block(Await.PATIENCE)).isTrue();
                });

        assertThat(FlushedLog.read(log)).doesNotContain(WARNING);
    }

    @Test
    void ownBeanThatHasThePrefixOrNeedsNoneIsNotLogged(CapturedOutput log) {
        assertStarts(prefixed.withBean(ReactiveRedisLocks.class, () -> locks("shop:")));
        assertStarts(runner.withBean(ReactiveRedisLocks.class, () -> locks("billing:")));

        assertThat(FlushedLog.read(log)).doesNotContain(WARNING);
    }

    @Test
    void lazyBeanThatHasThePrefixIsNotLogged(CapturedOutput log) {
        prefixed.withBean("shopLocks", ReactiveRedisLocks.class, () -> locks("shop:"), bean -> bean.setLazyInit(true))
                .run(context -> assertThat(context.getBeanFactory().containsSingleton("shopLocks")).isFalse());

        assertThat(FlushedLog.read(log)).doesNotContain(WARNING);
    }

    @Test
    void decoratorOfLocksThatHaveThePrefixIsNotLogged(CapturedOutput log) {
        assertStarts(prefixed.withBean(ReactiveRedisLocks.class,
                () -> new ObservedLocks(locks("shop:"), ObservationRegistry.NOOP)));

        assertThat(FlushedLog.read(log)).doesNotContain(WARNING);
    }

    @Test
    void testDoublesAreNotLogged(CapturedOutput log) {
        assertStarts(prefixed.withBean(ReactiveRedisLocks.class, InMemoryLocks::new));
        assertStarts(prefixed.withBean(ReactiveRedisLocks.class, () -> mock(ReactiveRedisLocks.class)));
        assertStarts(prefixed.withPropertyValues("redislock.in-memory=true"));

        assertThat(FlushedLog.read(log)).doesNotContain(WARNING);
    }

    @Test
    void childOfAContextWithTheStartersLocksIsNotLogged(CapturedOutput log) {
        prefixed.run(parent -> assertStarts(prefixed.withParent(parent)));
        prefixed.run(parent -> assertStarts(prefixed.withParent(parent).withBean(ReactiveRedisLocks.class,
                () -> locks("billing:"), bean -> ((AbstractBeanDefinition) bean).setDefaultCandidate(false))));

        assertThat(FlushedLog.read(log)).doesNotContain(WARNING);
    }

    private static void assertStarts(ApplicationContextRunner application) {
        application.run(context -> assertThat(context).hasNotFailed());
    }

    private static ReactiveRedisLocks locks(String prefix) {
        return ReactiveRedisLocks.builder(CLIENT).keyPrefix(prefix).build();
    }

    static class Orders {

        @Locked("#key")
        <T> Mono<T> pay(String key, Mono<T> work) {
            return work;
        }
    }
}
