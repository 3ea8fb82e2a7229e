package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.publisher.Mono;

/** The error of a busy lock names the limit that ended the wait, which may be set far from the call. */
class WaitLimitTest {

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared()).withBean(Orders.class)
            .withPropertyValues("redislock.key-prefix=" + UUID.randomUUID(), "redislock.retry-delay=5ms");

    @Test
    void retriesThatRunOutBeforeTheTimeAreNamed() {
        runner.withPropertyValues("redislock.max-retries=3").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            LockOptions patient = locks.defaults().waitAtMost(Duration.ofSeconds(30));

            assertBusy(locks, context.getBean(Orders.class).one(), "limited by maxRetries = 3");
            assertBusy(locks, context.getBean(Orders.class).several(), "maxRetries = 3");
            assertBusy(locks, locks.singleFlight("order", patient, Mono.empty(), lock -> Mono.just(1)),
                    "maxRetries = 3");
        });
    }

    @Test
    void timeThatRunsOutIsNamed() {
        runner.withPropertyValues("redislock.wait-at-most=20ms").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

            assertBusy(locks, locks.acquireOrFail("order"), "limited by waitAtMost");
        });
    }

    private static void assertBusy(ReactiveRedisLocks locks, Mono<?> call, String limit) {
        locks.take("order", "another", Duration.ofMinutes(1)).block(Await.PATIENCE);

        assertThatThrownBy(() -> call.block(Await.PATIENCE)).hasMessageEndingWith(limit);
    }

    static class Orders {

        @Locked(value = "'order'", waitAtMost = "30s")
        Mono<Void> one() {
            return Mono.empty();
        }

        @Locked(keys = {"'cart'", "'order'"}, waitAtMost = "30s")
        Mono<Void> several() {
            return Mono.empty();
        }
    }
}
