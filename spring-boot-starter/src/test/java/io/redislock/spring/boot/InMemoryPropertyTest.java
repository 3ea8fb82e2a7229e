package io.redislock.spring.boot;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.publisher.Mono;

@ExtendWith(OutputCaptureExtension.class)
class InMemoryPropertyTest {

    private static final String WARNING = "Locks are in memory";

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withConfiguration(AutoConfigurations.of(PropertyWarningsAutoConfiguration.class,
                    InMemorySliceAutoConfiguration.class))
            .withPropertyValues("redislock.in-memory=true");

    @Test
    void beatsTheUrlAndTheQualifierWithOneWarning(CapturedOutput log) {
        runner.withPropertyValues("redislock.connection.url=${ONLY_IN_PRODUCTION}", "redislock.expiry=7s")
                .withUserConfiguration(ConnectionUrlTest.Qualified.class).run(context -> {
                    assertThat(context).hasSingleBean(ReactiveRedisLocks.class).hasBean("reactiveRedisLocks");
                    assertThat(context.getBean(InMemoryLocks.class).defaults().expiry())
                            .isEqualTo(Duration.ofSeconds(7));
                });

        assertThat(log).containsOnlyOnce(WARNING).doesNotContain("is unused", "property \"redislock.in-memory");
    }

    @Test
    void blockingWorkApplies() {
        runner.withPropertyValues("redislock.blocking-work=true").run(context ->
                assertThat(context.getBean(InMemoryLocks.class)
                        .withLock("key", lock -> Mono.just(Thread.currentThread().getName())).block(Await.PATIENCE))
                        .startsWith("boundedElastic"));
    }

    @Test
    void yieldsToAnOwnBean(CapturedOutput log) {
        InMemoryLocks own = new InMemoryLocks();

        runner.withBean(ReactiveRedisLocks.class, () -> own)
                .run(context -> assertThat(context).getBean(ReactiveRedisLocks.class).isSameAs(own));

        assertThat(log).doesNotContain(WARNING);
    }

    @Test
    void disabledLocksStayDisabled() {
        runner.withPropertyValues("redislock.enabled=false")
                .run(context -> assertThat(context).doesNotHaveBean(ReactiveRedisLocks.class));
    }

    @Test
    void failsTheStartupWithoutTheTestArtifact() {
        runner.withClassLoader(new FilteredClassLoader(InMemoryLocks.class)).run(context -> assertThat(context)
                .getFailure().hasMessageContainingAll("reactive-redis-lock-test", "In production, remove"));
    }
}
