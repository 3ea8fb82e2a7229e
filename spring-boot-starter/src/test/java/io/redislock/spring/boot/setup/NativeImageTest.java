package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.internal.jobs.SchedulerStack;
import java.time.LocalDate;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.annotation.ReflectiveRuntimeHintsRegistrar;
import org.springframework.aot.hint.predicate.RuntimeHintsPredicates;
import reactor.core.publisher.Mono;

/** What a native image needs, as far as the JVM can show it. */
class NativeImageTest {

    private final RuntimeHints hints = new RuntimeHints();

    @Test
    void aKeyMayCallThePublicMethodsOfAnArgument() {
        new ReflectiveRuntimeHintsRegistrar().registerRuntimeHints(hints, Orders.class);

        assertInvocable(UUID.class, "toString");
        assertInvocable(LocalDate.class, "getYear");
        assertInvocable(Command.class, "lockKey");
        assertInvocable(Long.class, "intValue");
    }

    @Test
    void actuatorMayReadTheProperties() throws ClassNotFoundException {
        Class<?> properties = Class.forName("io.redislock.spring.boot.RedisLockProperties");
        new ReflectiveRuntimeHintsRegistrar().registerRuntimeHints(hints, RedisLockAutoConfiguration.class);

        assertThat(properties.getRecordComponents()).isNotEmpty()
                .allSatisfy(property -> assertInvocable(properties, property.getName()));
    }

    @Test
    void theFramesOfItsReflectionDoNotHideTheScheduler() {
        String scheduler = "org.springframework.scheduling.annotation.ScheduledAnnotationReactiveSupport";

        assertThat(SchedulerStack.leadsToScheduler(
                Stream.of("com.oracle.svm.core.reflect.SubstrateMethodAccessor", scheduler))).isTrue();
        assertThat(SchedulerStack.leadsToScheduler(Stream.of("com.example.Retries", scheduler))).isFalse();
    }

    private void assertInvocable(Class<?> type, String method) {
        assertThat(RuntimeHintsPredicates.reflection().onMethod(type, method).invoke()).as(method).accepts(hints);
    }

    record Command(String id) {

        public String lockKey() {
            return "order:" + id;
        }
    }

    static class Orders {

        @Locked("#id.toString() + #day.year + #command.lockKey() + #amount.intValue()")
        Mono<Void> handle(UUID id, LocalDate day, Command command, long amount) {
            return Mono.empty();
        }
    }
}
