package io.redislock.spring.boot.audit;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.resilience4j.retry.annotation.Retry;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.publisher.Mono;

/** Resilience4j's retries. Spring's need Spring 7, so {@code RetryableJobTest} in {@code consumers} tests those. */
@ExtendWith(OutputCaptureExtension.class)
class LockedSkippedRetryTest {

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withBean(InMemoryLocks.class, InMemoryLocks::new);

    @Test
    void retryThatWouldMeetItsOwnHoldIsRefusedWithBothRemedies() {
        runner.withBean("first", Hiding.class).withBean("second", Hiding.class).withBean(RetriedClass.class)
                .run(context -> assertThat(Refusal.linesOf(context))
                        .allSatisfy(line -> assertThat(line).contains("@Retry ", "failure may be hidden",
                                "inside the lock", "unavailable()", "\"skipped-retry\""))
                        .map(line -> line.replaceFirst(".*?\\$\\w+\\.(\\w+): .*", "$1"))
                        .containsExactlyInAnyOrder("atLeast", "holdAfter", "ofTheClass"));
    }

    @Test
    void methodThatLacksAnIngredientOrSuppressesTheWarningIsQuiet(CapturedOutput output) {
        runner.withBean(Sound.class).run(context -> assertThat(context).hasNotFailed());

        assertThat(warningsIn(output)).isEmpty();
    }

    private static List<String> warningsIn(CapturedOutput output) {
        return FlushedLog.read(output).lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    static class Hiding {

        @Retry(name = "job")
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m")
        Mono<Void> atLeast() {
            return Mono.empty();
        }

        @Retry(name = "job")
        @Locked(value = "'job'", skipIfBusy = true, holdAfter = "${pause:5m}")
        Mono<Void> holdAfter() {
            return Mono.empty();
        }
    }

    @Retry(name = "job")
    static class RetriedClass {

        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m")
        Mono<Void> ofTheClass() {
            return Mono.empty();
        }
    }

    interface RetriedInterface {

        /** Resilience4j's aspect does not see the annotation of a method that is overridden. */
        @Retry(name = "job")
        Mono<Void> overridden();
    }

    static class Sound implements RetriedInterface {

        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m")
        Mono<Void> withoutRetry() {
            return Mono.empty();
        }

        @Override
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m")
        public Mono<Void> overridden() {
            return Mono.empty();
        }

        @Retry(name = "job")
        @Locked(value = "'job'", atLeast = "10m")
        Mono<Void> withoutSkipping() {
            return Mono.empty();
        }

        @Retry(name = "job")
        @Locked(value = "'job'", skipIfBusy = true)
        Mono<Void> withoutHold() {
            return Mono.empty();
        }

        @Retry(name = "job")
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "${hold:0s}")
        Mono<Void> withAHoldOfZero() {
            return Mono.empty();
        }

        @Retry(name = "job")
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m", suppressWarnings = "skipped-retry")
        Mono<Void> suppressed() {
            return Mono.empty();
        }
    }
}
