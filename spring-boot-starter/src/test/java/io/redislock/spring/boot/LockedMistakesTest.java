package io.redislock.spring.boot;

import io.redislock.spring.boot.internal.StartupMistakes;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.LocksNotStartedFailureAnalyzer;
import io.redislock.spring.boot.internal.locked.LockedMethods;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.beans.factory.support.StaticListableBeanFactory;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.http.ResponseEntity;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.params.provider.Arguments.arguments;

/** A mistake in an annotation is found when the bean is created, and the message says what to do. */
class LockedMistakesTest {

    static Stream<Arguments> mistakes() {
        return Stream.of(
                arguments(new Object() {
                    @Locked("'key'")
                    void work() {
                    }
                }, "returns void", "BlockingLocks.of(locks).runWithLock(key, lock -> work())"),
                arguments(new Object() {
                    @Locked("'key'")
                    CompletableFuture<String> work() {
                        return new CompletableFuture<>();
                    }
                }, "returns CompletableFuture", "Return a Mono or a Flux"),
                arguments(new Object() {
                    @Locked("'key'")
                    final Mono<Void> work() {
                        return Mono.empty();
                    }
                }, "final", "a subclass could override"),
                arguments(new Object() {
                    @Locked("order:#id")
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "no expression", "@Locked(\"'order:' + #id\")"),
                arguments(new Object() {
                    @Locked("nightly-report")
                    Mono<Void> work() {
                        return Mono.empty();
                    }
                }, "cannot be evaluated", "@Locked(\"'nightly-report'\")"),
                arguments(new Object() {
                    @Locked("'order:' + #ids")
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "no argument ids", "Its arguments are: id."),
                arguments(new Object() {
                    @Locked(value = "'key'", expiry = "soon")
                    Mono<Void> work() {
                        return Mono.empty();
                    }
                }, "soon", "30s"),
                arguments(new Object() {
                    @Locked(value = "'key'", expiry = "${none}")
                    Mono<Void> work() {
                        return Mono.empty();
                    }
                }, "${none}", "a property that is set"),
                arguments(new Object() {
                    @Locked(value = "'key'", expiry = "2ms")
                    Mono<Void> work() {
                        return Mono.empty();
                    }
                }, "expiry must be at least 3 ms", "30s"),
                arguments(new Object() {
                    @Locked
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "has no key", "Write either"),
                arguments(new Object() {
                    @Locked(value = "#id", keys = "#id")
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "both value and keys", "Write either"),
                arguments(new Object() {
                    @Locked(keys = {"#id", "#to"})
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "no argument to", "Its arguments are: id."),
                arguments(new Object() {
                    @Locked(value = "#id", permits = 0)
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "within [1, 1000]: 0", "the number of calls"),
                arguments(new Object() {
                    @Locked(value = "#id", permits = 2, readLock = true)
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "cannot be combined", "Set either"),
                arguments(new Object() {
                    @Locked(value = "#id", finishOnCancel = true, stopOnCancel = true)
                    Mono<Void> work(String id) {
                        return Mono.empty();
                    }
                }, "both finishOnCancel and stopOnCancel", "Keep finishOnCancel if"));
    }

    @ParameterizedTest
    @MethodSource("mistakes")
    void mistakeIsRefusedWithItsRemedy(Object bean, String mistake, String remedy) {
        StartupMistakes refusals = new StartupMistakes();
        LockedMethods methods = new LockedMethods(
                new StaticListableBeanFactory().getBeanProvider(ReactiveRedisLocks.class), new StandardEnvironment(),
                () -> true, refusals);
        refusals.endStartup();

        assertThatThrownBy(() -> methods.getClassFilter().matches(bean.getClass()))
                .isInstanceOf(LocksNotStartedException.class)
                .hasMessageContaining(bean.getClass().getName() + ".work")
                .hasMessageContaining(mistake)
                .hasMessageContaining(remedy);
    }

    @Test
    void applicationDoesNotStart() {
        Contexts.on(RedisServer.shared()).withBean(Blocking.class).run(context -> {
            assertThat(context).hasFailed();
            assertThat(new LocksNotStartedFailureAnalyzer().analyze(context.getStartupFailure()).getAction())
                    .startsWith("Replace @Locked with BlockingLocks.of(locks)")
                    .contains("locks.withLock(key, lock -> work()).block()",
                            "must also retry when the lock is busy or unavailable", "docs/consumers.md",
                            "as it does a message listener, keep its signature", "docs/blocking.md",
                            "only if it never blocks and its caller subscribes to the result")
                    .endsWith("If nothing subscribes, the method never runs.");
        });
    }

    @Test
    void lazyBeanIsNotCreated() {
        Contexts.on(RedisServer.shared()).withBean(Blocking.class, Blocking::new, bean -> bean.setLazyInit(true))
                .run(context -> assertThatThrownBy(() -> context.getBean(Blocking.class))
                        .hasMessageContaining("Return a Mono or a Flux"));
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void doubtfulAnnotationWorksWithOneWarningForEachPlace(CapturedOutput log) {
        Contexts.on(RedisServer.shared()).withBean(Doubtful.class).run(context ->
                assertThat(context.getBean(Doubtful.class).work().repeat(1).blockLast(Await.PATIENCE)).isNotNull());

        assertThat(log).containsOnlyOnce("Doubtful.work: atLeast = \"1000\" is read as 1000 milliseconds. Add a unit")
                .containsOnlyOnce("Doubtful.work: expiry = \"${lease:30000}\" is read as 30000 milliseconds")
                .containsOnlyOnce("Doubtful.work: the name \"${app}\" is taken literally")
                .containsOnlyOnce("Doubtful.work: the body of its response is a publisher")
                .doesNotContain("Doubtful.sound");
    }

    static class Doubtful {

        @Locked(value = "'doubtful'", atLeast = "1000", expiry = "${lease:30000}", name = "${app}")
        Mono<ResponseEntity<Flux<String>>> work() {
            return Mono.just(ResponseEntity.ok(Flux.empty()));
        }

        @Locked(value = "'sound'", waitAtMost = "0", expiry = "30s")
        Mono<ResponseEntity<Enum<?>>> sound() {
            return Mono.empty();
        }
    }

    static class Blocking {

        @Locked("'key'")
        String work() {
            return "done";
        }
    }
}
