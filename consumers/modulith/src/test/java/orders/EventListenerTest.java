package orders;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.modulith.events.IncompleteEventPublications;
import org.springframework.scheduling.annotation.Async;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Mono;

class EventListenerTest {

    record Placed(int order) {
    }

    @ParameterizedTest
    @ValueSource(classes = {LockedListener.class, InheritedListener.class})
    void lockedListenerIsRefused(Class<?> listener) {
        assertThatThrownBy(() -> start(listener).close())
                .hasMessageContainingAll(".on: Spring Modulith", "runWithLock", "\"lost-event\"");
    }

    @Test
    void lockedListenerStartsWithoutTheRegistry() {
        new ApplicationContextRunner().withPropertyValues("redislock.in-memory=true").withBean(LockedListener.class)
                .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void allowedListenerStartsAndLosesItsEvent() {
        try (ConfigurableApplicationContext context = start(AllowedListeners.class)) {
            publishWhileBusy(context, "COMPLETED");

            assertThat(context.getBean(AtomicInteger.class)).hasValue(0);
        }
    }

    @Test
    void recommendedListenerKeepsItsEventForAnotherAttempt() {
        try (ConfigurableApplicationContext context = start(BlockingListener.class)) {
            publishWhileBusy(context, "FAILED");

            context.getBean(IncompleteEventPublications.class).resubmitIncompletePublications(publication -> true);

            awaitStatus(context, "COMPLETED");
            assertThat(context.getBean(AtomicInteger.class)).hasValue(1);
        }
    }

    private static void publishWhileBusy(ConfigurableApplicationContext context, String expectedStatus) {
        BlockingLocks.of(context.getBean(ReactiveRedisLocks.class)).runWithLock("order", lock -> {
            context.getBean(TransactionTemplate.class)
                    .executeWithoutResult(transaction -> context.publishEvent(new Placed(1)));
            awaitStatus(context, expectedStatus);
        });
    }

    private static void awaitStatus(ConfigurableApplicationContext context, String status) {
        await().until(() -> context.getBean(JdbcTemplate.class)
                .queryForList("select status from event_publication", String.class), List.of(status)::equals);
    }

    private static ConfigurableApplicationContext start(Class<?> listener) {
        return new SpringApplicationBuilder(Orders.class, listener).run("--redislock.in-memory=true",
                "--redislock.wait-at-most=0s", "--spring.modulith.events.jdbc.schema-initialization.enabled=true");
    }

    @EnableAutoConfiguration
    static class Orders {

        @Bean
        AtomicInteger handled() {
            return new AtomicInteger();
        }
    }

    static class LockedListener {

        @TransactionalEventListener
        @Locked("'order'")
        public Mono<Void> on(Placed event) {
            return Mono.empty();
        }
    }

    static class InheritedListener extends LockedListener {

        @Override
        public Mono<Void> on(Placed event) {
            return Mono.empty();
        }
    }

    static class AllowedListeners {

        private final AtomicInteger handled;

        AllowedListeners(AtomicInteger handled) {
            this.handled = handled;
        }

        @TransactionalEventListener
        @Locked(value = "'order'", suppressWarnings = "lost-event")
        public Mono<Integer> on(Placed event) {
            return Mono.fromSupplier(handled::incrementAndGet);
        }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        @Locked("'order'")
        public Mono<Void> untracked(Placed event) {
            return Mono.empty();
        }
    }

    static class BlockingListener {

        private final ReactiveRedisLocks locks;
        private final AtomicInteger handled;

        BlockingListener(ReactiveRedisLocks locks, AtomicInteger handled) {
            this.locks = locks;
            this.handled = handled;
        }

        @Async
        @TransactionalEventListener
        public void on(Placed event) {
            BlockingLocks.of(locks).runWithLock("order", lock -> handled.incrementAndGet());
        }
    }
}
