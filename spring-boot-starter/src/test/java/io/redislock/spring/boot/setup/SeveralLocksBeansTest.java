package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.mockito.Mockito.mock;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.beans.factory.config.BeanDefinitionCustomizer;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.assertj.AssertableApplicationContext;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.publisher.Mono;

/** The startup fails exactly if Spring cannot choose the locks for a {@link Locked} method. */
class SeveralLocksBeansTest {

    private static final BeanDefinitionCustomizer ONLY_BY_QUALIFIER =
            bean -> ((AbstractBeanDefinition) bean).setDefaultCandidate(false);

    private final ApplicationContextRunner starter = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class));
    private final ApplicationContextRunner runner = starter.withBean("east", InMemoryLocks.class, InMemoryLocks::new);

    @Test
    void twoEqualBeansFailTheStartup() {
        runner.withBean("west", InMemoryLocks.class, InMemoryLocks::new).withBean("orders", Orders.class)
                .run(context -> assertThat(context).getFailure().isInstanceOf(LocksNotStartedException.class)
                        .hasMessageContainingAll("Orders.pay", "'orders'", "east", "west", "@Primary"));
    }

    @Test
    void beanOfAParentContextCountsToo() {
        runner.run(parent -> starter.withParent(parent).withBean("west", InMemoryLocks.class, InMemoryLocks::new)
                .withBean(Orders.class)
                .run(child -> assertThat(child).getFailure().hasMessageContainingAll("east", "west", "@Primary")));
    }

    @Test
    void soleBeanThatNeedsAQualifierFailsTheStartup() {
        starter.withBean("east", InMemoryLocks.class, InMemoryLocks::new, ONLY_BY_QUALIFIER).withBean(Orders.class)
                .run(context -> assertThat(context).getFailure().hasMessageContainingAll("east", "defaultCandidate"));
    }

    @Test
    void lazyBeanWithALockedMethodFailsWhenItIsCreated() {
        runner.withBean("west", InMemoryLocks.class, InMemoryLocks::new)
                .withBean(Orders.class, Orders::new, bean -> bean.setLazyInit(true))
                .run(context -> assertThatThrownBy(() -> context.getBean(Orders.class))
                        .hasMessageContaining("@Primary"));
    }

    static Stream<Named<BeanDefinitionCustomizer>> preferences() {
        return Stream.of(
                Named.of("primary", bean -> bean.setPrimary(true)),
                Named.of("fallback", bean -> bean.setFallback(true)),
                Named.of("no candidate", bean -> bean.setAutowireCandidate(false)),
                Named.of("no default candidate", ONLY_BY_QUALIFIER));
    }

    @ParameterizedTest
    @MethodSource("preferences")
    void everyWayToPreferABeanWorks(BeanDefinitionCustomizer preference) {
        runner.withBean("west", InMemoryLocks.class, InMemoryLocks::new, preference).withBean(Orders.class)
                .run(SeveralLocksBeansTest::assertPays);
    }

    @Test
    void beanNamedLocksIsPreferred() {
        runner.withBean("locks", InMemoryLocks.class, InMemoryLocks::new).withBean(Orders.class)
                .run(SeveralLocksBeansTest::assertPays);
    }

    @Test
    void lazyLocksAreNotCreatedForTheCheck() {
        runner.withBean("west", ReactiveRedisLocks.class, InMemoryLocks::new, bean -> bean.setPrimary(true),
                bean -> bean.setLazyInit(true)).withBean(Orders.class).run(context -> {
                    assertThat(context.getBeanFactory().containsSingleton("west")).isFalse();
                    assertPays(context);
                });
    }

    @Test
    void twoEqualBeansAreFineWithoutARealLockedMethod() {
        ApplicationContextRunner two = runner.withBean("west", InMemoryLocks.class, InMemoryLocks::new);

        two.run(context -> assertThat(context).hasNotFailed());
        two.withBean(Orders.class, () -> mock(Orders.class)).run(context -> assertThat(context).hasNotFailed());
    }

    private static void assertPays(AssertableApplicationContext context) {
        assertThat(context.getBean(Orders.class).pay().block(Await.PATIENCE)).isEqualTo("paid");
    }

    static class Orders {

        @Locked("'order'")
        Mono<String> pay() {
            return Mono.just("paid");
        }
    }
}
