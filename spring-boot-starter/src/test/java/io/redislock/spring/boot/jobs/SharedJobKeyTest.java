package io.redislock.spring.boot.jobs;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;

/** The minimum hold of one job makes another job with the same key skip its runs. */
@ExtendWith(OutputCaptureExtension.class)
class SharedJobKeyTest {

    private static final String HOURLY = "0 0 * * * *";

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withBean(InMemoryLocks.class, InMemoryLocks::new);

    @Test
    void jobOfABaseClassWithTwoBeansIsRefused() {
        runner.withBean("prices", Prices.class).withBean("stock", Stock.class).run(context ->
                assertThat(Refusal.linesOf(context)).singleElement().asString()
                        .contains("prices.run", "stock.run", "\"import\"", "its own key", "\"repeated-job\""));
    }

    @Test
    void eachFurtherBeanOfOneClassIsNamedOnce() {
        runner.withBean("a", Prices.class).withBean("b", Prices.class).withBean("c", Prices.class).run(context ->
                assertThat(Refusal.linesOf(context)).satisfiesExactly(
                        line -> assertThat(line).contains("a.run", "b.run"),
                        line -> assertThat(line).contains("a.run", "c.run")));
    }

    @ParameterizedTest
    @ValueSource(classes = {OtherSpelling.class, AmongKeys.class, WithoutHold.class, InConfiguration.class})
    void jobWithTheKeyOfAHoldingJobIsRefusedWhicheverComesFirst(Class<?> other) {
        runner.withBean("prices", Prices.class).withBean("other", other)
                .run(context -> assertThat(Refusal.linesOf(context)).hasSize(1));
        runner.withBean("other", other).withBean("prices", Prices.class).run(context ->
                assertThat(Refusal.linesOf(context)).singleElement().asString().contains("prices.run", "other.run"));
    }

    @ParameterizedTest
    @ValueSource(classes = {OwnKey.class, Disabled.class, NotScheduled.class, Patient.class, Intended.class})
    void soundNeighborOfAHoldingJobIsNotLogged(Class<?> other, CapturedOutput log) {
        runner.withBean("prices", Prices.class).withBean("other", other)
                .run(context -> assertThat(context).hasNotFailed());
        runner.withBean("other", other).withBean("prices", Prices.class)
                .run(context -> assertThat(context).hasNotFailed());

        assertThat(warnings(log)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(classes = {WithoutHold.class, ZeroHold.class, RateLimited.class})
    void jobsMayShareAKeyThatNeitherKeepsFromTheOther(Class<?> job, CapturedOutput log) {
        runner.withBean("a", job).withBean("b", job).run(context -> assertThat(context).hasNotFailed());

        assertThat(warnings(log)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            0 0 3 * * MON     | 0 0 3 * * TUE     | 12h | 0s  | false
            0 0 3 * * MON-FRI | 0 0 3 * * SAT,SUN | 12h | 0s  | false
            0 0 3 * * *       | 0 0 15 * * *      | 11h | 0s  | false
            0 0 3 * * *       | 0 0 4 * * *       | 2h  | 90m | false
            0 0 3 * * *       | 0 0 0 31 2 *      | 12h | 0s  | false
            0 0 3 * * MON     | 0 0 3 * * TUE     | 24h | 0s  | true
            0 0 3 * * *       | 0 0 4 * * *       | 2h  | 30m | true
            0 0 20 * * SUN    | 0 0 3 * * MON     | 12h | 0s  | true
            0 0 3 13 * *      | 0 0 3 * * FRI     | 12h | 0s  | true
            0 * * 2 * *       | 0 * * * * SAT     | 30s | 0s  | true
            0 0 3 * * *       | 0 0 12 31 12 *    | 12h | 0s  | true
            """)
    void schedulesDecide(String first, String second, String hold, String wait, boolean skips, CapturedOutput log) {
        runner.withPropertyValues("first=" + first, "second=" + second, "hold=" + hold, "wait=" + wait)
                .withBean(TwoCrons.class).run(context -> assertThat(Refusal.linesOf(context)).hasSize(skips ? 1 : 0));

        assertThat(warnings(log)).filteredOn(line -> !line.contains("Exception")).isEmpty();
    }

    @Test
    void scheduleThatIsAnExpressionIsOnlyLogged(CapturedOutput log) {
        runner.withPropertyValues("cron=#{'-'}").withBean(Prices.class).withBean(Disabled.class)
                .run(context -> assertThat(context).hasNotFailed());

        assertThat(warnings(log)).singleElement().asString().contains("both have the key");
    }

    @Test
    void beanThatIsCreatedAgainIsTheSameJob(CapturedOutput log) {
        runner.withUserConfiguration(Scoped.class).run(context -> {
            Scoped job = context.getBean(Scoped.class);

            assertThat(job.instance()).isNotSameAs(job.instance());
            assertThat(warnings(log)).isEmpty();
        });
    }

    private static List<String> warnings(CapturedOutput log) {
        return FlushedLog.read(log).lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    abstract static class Importer {

        @Scheduled(cron = HOURLY)
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "30m")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Prices extends Importer {
    }

    static class Stock extends Importer {
    }

    @Configuration
    static class InConfiguration extends Importer {
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.TARGET_CLASS)
    static class Scoped extends Importer {

        Object instance() {
            return List.of(this);
        }
    }

    static class OtherSpelling {

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "\"im\" + 'port'", skipIfBusy = true, holdAfter = "${pause:5m}")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class AmongKeys {

        @Scheduled(cron = HOURLY)
        @Locked(keys = {"'export'", "'import'"}, skipIfBusy = true, atLeast = "30m")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class WithoutHold {

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'import'", skipIfBusy = true)
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class TwoCrons {

        @Scheduled(cron = "${first}")
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "${hold}", waitAtMost = "${wait}")
        Mono<Void> first() {
            return Mono.empty();
        }

        @Scheduled(cron = "${second}")
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "${hold}", waitAtMost = "${wait}")
        Mono<Void> second() {
            return Mono.empty();
        }
    }

    static class OwnKey extends Importer {

        @Override
        @Scheduled(cron = HOURLY)
        @Locked(value = "'export'", skipIfBusy = true, atLeast = "30m")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Disabled {

        @Scheduled(cron = "${cron:-}")
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "30m")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class NotScheduled {

        @Locked(value = "'import'", skipIfBusy = true, atLeast = "30m")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Patient {

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'import'", skipIfBusy = true, waitAtMost = "45m")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Intended {

        @Scheduled(cron = HOURLY)
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "30m", suppressWarnings = "repeated-job")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class ZeroHold {

        @Scheduled(cron = HOURLY)
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "${hold:0s}")
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class RateLimited {

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'import'", skipIfBusy = true, atLeast = "1m", permits = 5)
        Mono<Void> run() {
            return Mono.empty();
        }
    }
}
