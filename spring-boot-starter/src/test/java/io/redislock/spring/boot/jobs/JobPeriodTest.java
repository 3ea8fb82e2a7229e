package io.redislock.spring.boot.jobs;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import java.util.concurrent.TimeUnit;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;

class JobPeriodTest {

    @Test
    void minimumHoldThatCoversTheNextRunIsRefused() {
        new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(InMemoryLocks.class, InMemoryLocks::new).withBean(Jobs.class)
                .run(context -> assertPeriodsAreNamed(String.join("\n", Refusal.linesOf(context))));
    }

    private static void assertPeriodsAreNamed(String refusals) {
        String finding = ": atLeast is not shorter than the period of @Scheduled, ";
        assertThat(refusals).containsOnlyOnce("Jobs.rate" + finding + "PT1M")
                .containsOnlyOnce("Jobs.placeholder" + finding + "PT30S")
                .containsOnlyOnce("Jobs.cron" + finding + "PT1H")
                .containsOnlyOnce("Jobs.twoCrons" + finding + "PT9H")
                .containsOnlyOnce("Jobs.twoZones" + finding + "PT9H")
                .containsOnlyOnce("Jobs.busyWeekend" + finding + "PT10M")
                .containsOnlyOnce("Jobs.yearsEnd" + finding + "PT9H")
                .doesNotContain("Jobs.sound");
    }

    static class Jobs {

        @Scheduled(fixedRate = 1, timeUnit = TimeUnit.MINUTES)
        @Locked(value = "'rate'", skipIfBusy = true, atLeast = "60s")
        Mono<Void> rate() {
            return Mono.empty();
        }

        @Scheduled(fixedRateString = "${period:PT30S}")
        @Locked(value = "'placeholder'", skipIfBusy = true, atLeast = "1m")
        Mono<Void> placeholder() {
            return Mono.empty();
        }

        @Scheduled(cron = "0 0 8,17,18 * * *")
        @Locked(value = "'cron'", skipIfBusy = true, atLeast = "1h")
        Mono<Void> cron() {
            return Mono.empty();
        }

        @Scheduled(cron = "0 0 3 * * *")
        @Scheduled(cron = "0 0 12 * * *")
        @Locked(value = "'twoCrons'", skipIfBusy = true, atLeast = "12h")
        Mono<Void> twoCrons() {
            return Mono.empty();
        }

        @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
        @Scheduled(cron = "0 0 3 * * *", zone = "Asia/Tokyo")
        @Locked(value = "'twoZones'", skipIfBusy = true, atLeast = "12h")
        Mono<Void> twoZones() {
            return Mono.empty();
        }

        @Scheduled(cron = "0 0 * * * MON-FRI")
        @Scheduled(cron = "0 */10 * * * SAT,SUN")
        @Locked(value = "'busyWeekend'", skipIfBusy = true, atLeast = "30m")
        Mono<Void> busyWeekend() {
            return Mono.empty();
        }

        @Scheduled(cron = "0 0 3 * * *")
        @Scheduled(cron = "0 0 12 31 12 *")
        @Locked(value = "'yearsEnd'", skipIfBusy = true, atLeast = "12h")
        Mono<Void> yearsEnd() {
            return Mono.empty();
        }

        @Scheduled(cron = "0 0 3 * * MON-FRI")
        @Scheduled(cron = "0 0 3 * * SAT,SUN")
        @Scheduled(cron = "0 0 3 1 * *")
        @Scheduled(cron = "0 0 0 31 2 *")
        @Locked(value = "'soundWeek'", skipIfBusy = true, atLeast = "12h")
        Mono<Void> soundWeek() {
            return Mono.empty();
        }

        @Scheduled(fixedRate = 60_000)
        @Scheduled(fixedDelay = 50_000)
        @Scheduled(cron = Scheduled.CRON_DISABLED)
        @Scheduled(fixedRateString = "#{@periods.job}")
        @Locked(value = "'sound'", skipIfBusy = true, atLeast = "50s")
        Mono<Void> sound() {
            return Mono.empty();
        }
    }
}
