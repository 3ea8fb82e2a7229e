package shop;

import static org.assertj.core.api.Assertions.assertThat;

import io.awspring.cloud.sqs.annotation.SqsHandler;
import io.awspring.cloud.sqs.annotation.SqsListener;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.test.InMemoryLocks;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.amqp.client.annotation.AmqpListener;
import org.springframework.amqp.rabbit.annotation.RabbitHandler;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.assertj.AssertableApplicationContext;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.data.redis.annotation.RedisListener;
import org.springframework.jms.annotation.JmsListener;
import reactor.core.publisher.Mono;

/** Here and not among the starter's tests, because those have no broker's annotations on their class path. */
class LockedListenerTest {

    @Test
    void eachLockedListenerIsRefusedWithAFormThatWorks() {
        new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(InMemoryLocks.class, InMemoryLocks::new)
                .withBean("first", Listeners.class).withBean("second", Listeners.class)
                .run(context -> assertEachListenerIsNamed(refusalsOf(context)));
    }

    private static List<String> refusalsOf(AssertableApplicationContext context) {
        assertThat(context).hasFailed();
        return context.getStartupFailure().getMessage().lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    private static void assertEachListenerIsNamed(List<String> refusals) {
        assertThat(refusals)
                .allSatisfy(line -> assertThat(line).contains("block()", "BlockingLocks", "docs/consumers.md",
                        "\"message-listener\""))
                .map(LockedListenerTest::methodOf)
                .containsExactlyInAnyOrder("rabbit", "rabbitHandler", "jms", "repeatedJms", "sqs", "sqsHandler",
                        "amqp", "redis", "rabbitAndJms");
        assertThat(refusals).as("the warning for unknown listeners").noneMatch(line -> line.contains("may never run"));
        assertThat(refusals).filteredOn(line -> line.contains("toFuture()")).map(LockedListenerTest::methodOf)
                .containsExactlyInAnyOrder("sqs", "sqsHandler");
    }

    private static String methodOf(String refusal) {
        return refusal.replaceFirst(".*?\\$\\w+\\.(\\w+): .*", "$1");
    }

    static class Listeners {

        @RabbitListener(queues = "orders")
        @Locked("#a0")
        Mono<Void> rabbit(String order) {
            return Mono.empty();
        }

        @RabbitHandler
        @Locked("#a0")
        Mono<Void> rabbitHandler(String order) {
            return Mono.empty();
        }

        @JmsListener(destination = "orders")
        @Locked("#a0")
        Mono<Void> jms(String order) {
            return Mono.empty();
        }

        @JmsListener(destination = "orders")
        @JmsListener(destination = "returns")
        @Locked("#a0")
        Mono<Void> repeatedJms(String order) {
            return Mono.empty();
        }

        @SqsListener("orders")
        @Locked("#a0")
        Mono<Void> sqs(String order) {
            return Mono.empty();
        }

        @SqsHandler
        @Locked("#a0")
        Mono<Void> sqsHandler(String order) {
            return Mono.empty();
        }

        @AmqpListener(addresses = "orders")
        @Locked("#a0")
        Mono<Void> amqp(String order) {
            return Mono.empty();
        }

        @RedisListener(topic = "orders")
        @Locked("#a0")
        Mono<Void> redis(String order) {
            return Mono.empty();
        }

        @RabbitListener(queues = "orders")
        @JmsListener(destination = "orders")
        @Locked("#a0")
        Mono<Void> rabbitAndJms(String order) {
            return Mono.empty();
        }

        @RabbitListener(queues = "orders")
        @Locked(value = "#a0", suppressWarnings = "message-listener")
        Mono<Void> suppressed(String order) {
            return Mono.empty();
        }
    }
}
