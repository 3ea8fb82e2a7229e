package shop;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.test.InMemoryLocks;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.assertj.AssertableApplicationContext;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.annotation.KafkaHandler;
import org.springframework.kafka.annotation.KafkaListener;
import reactor.core.publisher.Mono;

/** Here and not among the starter's tests, because those have no Kafka on their class path. */
class LockedListenerTest {

    @Test
    void eachLockedKafkaListenerIsRefusedWithAPointerToTheRecipe() {
        new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(InMemoryLocks.class, InMemoryLocks::new)
                .withBean("first", Listeners.class).withBean("second", Listeners.class).withBean(Handlers.class)
                .run(context -> assertEachListenerIsNamed(refusalsOf(context)));
    }

    private static List<String> refusalsOf(AssertableApplicationContext context) {
        assertThat(context).hasFailed();
        return context.getStartupFailure().getMessage().lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    private static void assertEachListenerIsNamed(List<String> refusals) {
        assertThat(refusals)
                .allSatisfy(line -> assertThat(line).contains("docs/consumers.md", "\"kafka-listener\""))
                .map(line -> line.replaceFirst(".*?\\$\\w+\\.(\\w+): .*", "$1"))
                .containsExactlyInAnyOrder("plain", "repeated", "composed", "inherited", "handler");
    }

    @Retention(RetentionPolicy.RUNTIME)
    @KafkaListener(topics = "orders")
    @interface OnOrder {
    }

    abstract static class Declared {

        @KafkaListener(topics = "orders")
        abstract Mono<Void> inherited(String order);
    }

    static class Listeners extends Declared {

        @KafkaListener(topics = "orders")
        @Locked("#a0")
        Mono<Void> plain(String order) {
            return Mono.empty();
        }

        @KafkaListener(topics = "orders")
        @KafkaListener(topics = "returns")
        @Locked("#a0")
        Mono<Void> repeated(String order) {
            return Mono.empty();
        }

        @OnOrder
        @Locked("#a0")
        Mono<Void> composed(String order) {
            return Mono.empty();
        }

        @Override
        @Locked("#a0")
        Mono<Void> inherited(String order) {
            return Mono.empty();
        }

        @KafkaListener(topics = "orders")
        @Locked(value = "#a0", suppressWarnings = "kafka-listener")
        Mono<Void> suppressed(String order) {
            return Mono.empty();
        }

        @EventListener
        @Locked("#a0")
        Mono<Void> otherKindOfListener(String order) {
            return Mono.empty();
        }
    }

    @KafkaListener(topics = "orders")
    static class Handlers {

        @KafkaHandler
        @Locked("#a0")
        Mono<Void> handler(String order) {
            return Mono.empty();
        }

        @Locked("#a0")
        Mono<Void> noHandler(String order) {
            return Mono.empty();
        }
    }
}
