package io.redislock.spring.boot.audit;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;

/** Jobs that run more often than was meant, and work that is cancelled sooner. */
@ExtendWith(OutputCaptureExtension.class)
class LockedTimingMistakesTest {

    private static final String HOURLY = "0 0 * * * *";

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withBean(InMemoryLocks.class,
                    () -> new InMemoryLocks(LockOptions.defaults().expiry(Duration.ofSeconds(10))));

    @Test
    void aJobThatWaitsOutItsMinimumHoldIsRefusedAndOneThatFailsAsBusyIsLogged(CapturedOutput output) {
        runner.withBean(Jobs.class).run(context -> assertThat(Refusal.linesOf(context))
                .allSatisfy(line -> assertThat(line).contains("skipIfBusy = true", "\"repeated-job\""))
                .map(line -> line.replaceFirst(".*Jobs\\.(\\w+): .*", "$1"))
                .containsExactlyInAnyOrder("waiting", "patient"));

        assertThat(FlushedLog.read(output)).containsOnlyOnce("Jobs.failingAsBusy: ").doesNotContain("Jobs.sound");
    }

    @Test
    void aCronJobThatCannotClaimItsOwnTicksIsRefused() {
        runner.withBean(CronJobs.class).withPropertyValues("off=-", "on=@daily").run(context ->
                assertThat(Refusal.linesOf(context)).satisfiesExactlyInAnyOrder(
                        line -> assertThat(line).contains("CronJobs.skipping: ", "cannot claim", "repeated-job"),
                        line -> assertThat(line).contains(".waiting", ".patient", "the same cron", "repeated-job")));
    }

    @Test
    void aVoidJobIsAdvisedToReturnItsWork() {
        runner.withBean(VoidJob.class).run(context -> assertThat(context).getFailure()
                .hasMessageContainingAll("withLockCallable", "reentrant()", "once for each tick", "skipIfBusy = true")
                .hasMessageNotContaining(".block()"));
    }

    @Test
    void aMaximumHoldWithinTheExpiryIsLogged(CapturedOutput output) {
        runner.withBean(Renewing.class).run(context -> {
            String finding = ": autoRenew is the maximum hold, not the renewal interval";
            assertThat(FlushedLog.read(output)).contains("Renewing.ownExpiry" + finding);

            Renewing bean = context.getBean(Renewing.class);
            bean.ownExpiry().then(bean.configuredExpiry()).then(bean.sound()).repeat(1).blockLast(Await.PATIENCE);

            assertThat(FlushedLog.read(output)).containsOnlyOnce("Renewing.ownExpiry" + finding)
                    .containsOnlyOnce("Renewing.configuredExpiry" + finding).doesNotContain("Renewing.sound");
        });
    }

    static class Jobs {

        @Scheduled(cron = HOURLY)
        @Locked(value = "'waiting'", atLeast = "5s")
        Mono<Void> waiting() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'patient'", holdAfter = "5s", skipIfBusy = true, waitAtMost = "10s")
        Mono<Void> patient() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'failing'", atLeast = "30m")
        Mono<Void> failingAsBusy() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'job'", atLeast = "5s", skipIfBusy = true)
        Mono<Void> soundSkipping() {
            return Mono.empty();
        }

        @Scheduled(fixedDelay = 1000)
        @Locked("'job'")
        Mono<Void> soundInTurns() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'job'", atLeast = "5s", suppressWarnings = "repeated-job")
        Mono<Void> soundSuppressed() {
            return Mono.empty();
        }
    }

    static class CronJobs {

        @Scheduled(cron = HOURLY)
        @Locked("'job'")
        Mono<Void> waiting() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'job'", skipIfBusy = true, waitAtMost = "10s")
        Mono<Void> patient() {
            return Mono.empty();
        }

        @Scheduled(cron = "${off}")
        @Scheduled(cron = "${on}")
        @Locked("'job'")
        Mono<Void> configured() {
            return Mono.empty();
        }

        @Scheduled(cron = Scheduled.CRON_DISABLED)
        @Scheduled(cron = "${off}")
        @Scheduled(cron = "#{'-'}")
        @Scheduled(cron = "${unset:}", fixedRate = 1000)
        @Locked("'job'")
        Mono<Void> disabled() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY, zone = "#{'UTC'}")
        @Locked(value = "'job'", skipIfBusy = true)
        Mono<Void> skipping() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'job'", readLock = true)
        Mono<Void> reading() {
            return Mono.empty();
        }

        @Scheduled(cron = HOURLY)
        @Locked(value = "'job'", suppressWarnings = "repeated-job")
        Mono<Void> suppressed() {
            return Mono.empty();
        }
    }

    static class VoidJob {

        @Scheduled(cron = HOURLY)
        @Locked(value = "'job'", atLeast = "5s")
        void run() {
        }
    }

    static class Renewing {

        @Locked(value = "'key'", expiry = "30s", autoRenew = "9s")
        Mono<Void> ownExpiry() {
            return Mono.empty();
        }

        @Locked(value = "'key'", autoRenew = "9s")
        Mono<Void> configuredExpiry() {
            return Mono.empty();
        }

        @Locked(value = "'key'", autoRenew = "20s")
        Mono<Void> sound() {
            return Mono.empty();
        }

        @Locked(value = "'key'", expiry = "30s", autoRenew = "9s", suppressWarnings = "short-hold")
        Mono<Void> soundSuppressed() {
            return Mono.empty();
        }
    }
}
