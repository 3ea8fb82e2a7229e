package io.redislock.spring.boot.leader;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.redislock.spring.boot.Leader;
import io.redislock.spring.boot.Locked;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Mono;

/** Each mistake in a leader fails the startup, with its fix. */
class LeaderMistakesTest {

    static Stream<Arguments> mistakes() {
        return Stream.of(
                arguments(Parameter.class, "Remove them"),
                arguments(Blocking.class, "Return a Mono, a Flux or a Flow"),
                arguments(Static.class, "Make it an instance method"),
                arguments(Quoted.class, "Write plain text without quotes"),
                arguments(DoubleQuoted.class, "quotes become part of the value"),
                arguments(Expression.class, "Write plain text without quotes"),
                arguments(EmptyKey.class, "Write a key"),
                arguments(Unresolved.class, "define each of its placeholders"),
                arguments(AlsoScheduled.class, "Remove @Scheduled"),
                arguments(ScheduledTwice.class, "Remove @Scheduled"),
                arguments(AlsoLocked.class, "Remove @Locked"),
                arguments(TransactionalMethod.class, "Move @Transactional"),
                arguments(TransactionalClass.class, "Move @Transactional"),
                arguments(AsyncMethod.class, "Put @Async only"),
                arguments(AsyncClass.class, "Put @Async only"),
                arguments(Prototype.class, "Move the method to a singleton bean"),
                arguments(ScopedProxy.class, "Move the method to a singleton bean"),
                arguments(FinalBehindProxy.class, "Make it overridable"),
                arguments(OneKeyTwice.class, "Give each method its own key"));
    }

    @ParameterizedTest
    @MethodSource("mistakes")
    void mistakeFailsTheStartup(Class<?> bean, String fix) {
        assertRefused(LeaderContexts.inMemory().withUserConfiguration(bean), "@Leader on ", fix);
    }

    @Test
    void twoBeansWithOneKeyAreNamed() {
        assertRefused(LeaderContexts.inMemory().withBean("one", Relay.class).withBean("two", Relay.class),
                "Relay.get in the bean 'one'", "Relay.get in the bean 'two'", "Give each method its own key");
    }

    @Test
    void allMistakesAreReportedEvenWithoutLocks() {
        assertRefused(LeaderContexts.withoutLocks().withPropertyValues("redislock.enabled=false")
                .withUserConfiguration(Parameter.class, Quoted.class), "2 mistakes", "Parameter.run", "Quoted.run");
    }

    @Test
    void missingLocksFailTheStartup() {
        assertRefused(LeaderContexts.withoutLocks().withBean(Relay.class), "Relay.get", "redislock.connection.url");
    }

    @Test
    void wrapperThatHidesTheMethodFailsTheStartup() {
        assertRefused(LeaderContexts.inMemory().withBean(Relay.class).withBean(BeanPostProcessor.class,
                () -> LeaderSetupTest.replacing(Relay.class, bean -> new Object())), "lacks the method");
    }

    @Test
    void lazyBeanWhoseTypeHidesTheMethodFailsWhenItIsCreated() {
        LeaderContexts.inMemory().withBean("hidden", Supplier.class, Relay::new, bean -> bean.setLazyInit(true))
                .run(context -> assertThatThrownBy(() -> context.getBean("hidden"))
                        .hasMessageContaining("let its @Bean method return " + Relay.class.getName()));
    }

    private static void assertRefused(ApplicationContextRunner runner, String... parts) {
        runner.run(context -> assertThat(context).getFailure().hasMessageContainingAll(parts));
    }

    @Scope("prototype")
    static class Prototype extends Relay {
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.TARGET_CLASS)
    static class ScopedProxy extends Relay {
    }

    static class OneKeyTwice extends Relay {
        @Leader("relay")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class FinalBehindProxy {
        @Leader("k")
        final Mono<Void> run() {
            return Mono.never();
        }

        @Locked("'other'")
        Mono<Void> other() {
            return Mono.empty();
        }
    }

    static class Parameter {
        @Leader("k")
        Mono<Void> run(String id) {
            return Mono.never();
        }
    }

    static class Blocking {
        @Leader("k")
        Object run() {
            return Mono.never();
        }
    }

    static class Static {
        @Leader("k")
        static Mono<Void> run() {
            return Mono.never();
        }
    }

    static class Quoted {
        @Leader("'k'")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class DoubleQuoted {
        @Leader("\"-\"")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class Expression {
        @Leader("#{@keys.relay}")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class EmptyKey {
        @Leader("")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class Unresolved {
        @Leader("${missing}")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class AlsoScheduled {
        @Leader("k")
        @Scheduled(fixedDelay = 1)
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class ScheduledTwice {
        @Leader("k")
        @Scheduled(fixedDelay = 1)
        @Scheduled(fixedDelay = 2)
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class AlsoLocked {
        @Leader("k")
        @Locked("'k'")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class TransactionalMethod {
        @Leader("k")
        @Transactional
        Mono<Void> run() {
            return Mono.never();
        }
    }

    @Transactional
    static class TransactionalClass {
        @Leader("k")
        Mono<Void> run() {
            return Mono.never();
        }
    }

    static class AsyncMethod {
        @Leader("k")
        @Async
        Mono<Void> run() {
            return Mono.never();
        }
    }

    @Async
    static class AsyncClass {
        @Leader("k")
        Mono<Void> run() {
            return Mono.never();
        }
    }
}
