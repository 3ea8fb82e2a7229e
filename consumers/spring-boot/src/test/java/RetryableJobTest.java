import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import io.redislock.LockUnavailableException;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.test.InMemoryLocks;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.resilience.annotation.EnableResilientMethods;
import org.springframework.resilience.annotation.Retryable;
import org.springframework.resilience.retry.MethodRetryPredicate;
import reactor.core.publisher.Mono;

/** Here and not among the starter's tests, because those are compiled against Spring 6, which has no retries. */
@ExtendWith(OutputCaptureExtension.class)
class RetryableJobTest {

    private static final Duration PATIENCE = Duration.ofSeconds(30);

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withUserConfiguration(Retries.class).withBean(InMemoryLocks.class, InMemoryLocks::new);

    @Test
    void retryThatHidesAFailureIsRefused() {
        runner.withBean(RetriedMethod.class).run(context -> assertThat(context).getFailure().hasMessageContainingAll(
                "RetriedMethod.run", "@Retryable", "failure may be hidden", "inside the lock", "unavailable()",
                "\"skipped-retry\""));
    }

    @Test
    void retryOfAClassIsRefusedForAnInheritedMethod() {
        runner.withBean("plain", Job.class).withBean(RetriedClass.class).run(context ->
                assertThat(context).getFailure().hasMessageContainingAll("Job.run", "\"skipped-retry\""));
    }

    @Test
    void retryOfOnlyTheUnavailableExceptionLetsTheFailureThroughWithoutAWarning(CapturedOutput log) {
        runner.withBean(RetriedByType.class).run(context -> assertThatIllegalStateException()
                .isThrownBy(() -> context.getBean(RetriedByType.class).run(failingOnce()).block(PATIENCE)));

        assertThat(warningsIn(log)).isEmpty();
    }

    @Test
    void retryInsideTheLockDoesTheJobWithoutAWarning(CapturedOutput log) {
        runner.withBean(Job.class).run(context ->
                assertThat(context.getBean(Job.class).run(failingOnce().retry(1)).block(PATIENCE)).isEqualTo("done"));

        assertThat(warningsIn(log)).isEmpty();
    }

    @Test
    void predicateOfTheMethodLetsTheFailureThroughWithoutAWarning(CapturedOutput log) {
        runner.withBean(RetriedInAnOutage.class).run(context -> assertThatIllegalStateException()
                .isThrownBy(() -> context.getBean(RetriedInAnOutage.class).run(failingOnce()).block(PATIENCE))
                .withMessage("first attempt"));

        assertThat(warningsIn(log)).isEmpty();
    }

    private static Mono<String> failingOnce() {
        AtomicInteger attempts = new AtomicInteger();
        return Mono.defer(() -> attempts.incrementAndGet() == 1
                ? Mono.error(new IllegalStateException("first attempt")) : Mono.just("done"));
    }

    private static List<String> warningsIn(CapturedOutput log) {
        return log.getAll().lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    @EnableResilientMethods
    static class Retries {
    }

    static class Job {

        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m")
        public Mono<String> run(Mono<String> work) {
            return work;
        }
    }

    @Retryable(delay = 1)
    static class RetriedClass extends Job {
    }

    static class RetriedMethod {

        @Retryable(delay = 1)
        @Locked(value = "'job'", skipIfBusy = true, holdAfter = "10m")
        public Mono<String> run(Mono<String> work) {
            return work;
        }
    }

    @Retryable(delay = 1)
    static class RetriedInAnOutage {

        @Retryable(delay = 1, predicate = Unavailable.class)
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "10m")
        public Mono<String> run(Mono<String> work) {
            return work;
        }
    }

    @Retryable(value = LockUnavailableException.class, delay = 1)
    static class RetriedByType extends Job {
    }

    static class Unavailable implements MethodRetryPredicate {

        @Override
        public boolean shouldRetry(Method method, Throwable failure) {
            return unavailable().test(failure);
        }
    }
}
