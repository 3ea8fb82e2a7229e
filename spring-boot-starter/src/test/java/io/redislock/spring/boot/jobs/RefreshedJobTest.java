package io.redislock.spring.boot.jobs;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.context.support.SimpleThreadScope;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** A job's hold changes together with its schedule, which Spring reads when it creates the bean. */
@ExtendWith(OutputCaptureExtension.class)
class RefreshedJobTest {

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withInitializer(context -> context.getBeanFactory().registerScope("refresh", new SimpleThreadScope()))
            .withBean(InMemoryLocks.class, InMemoryLocks::new)
            .withPropertyValues("job.cron=*/12 * * * * *", "job.hold=6s");

    @AfterEach
    void endVirtualTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void beanThatARefreshCreatesAgainHasTheNewHold(CapturedOutput log) {
        runner.withUserConfiguration(RefreshedJob.class).run(context -> {
            Job job = context.getBean(Job.class);
            assertThat(runsOfEight(job::run, Duration.ofSeconds(12))).isEqualTo(8);

            TestPropertyValues.of("job.cron=*/2 * * * * *", "job.hold=1s").applyTo(context);
            ((ScopedObject) job).removeFromScope();

            assertThat(runsOfEight(job::run, Duration.ofSeconds(2))).isEqualTo(8);
            assertThat(FlushedLog.read(log)).doesNotContain("@Locked");
        });
    }

    @Test
    void singletonKeepsTheHoldThatFitsItsSchedule() {
        runner.withBean(Job.class).run(context -> {
            Job job = context.getBean(Job.class);
            assertThat(runsOfEight(job::run, Duration.ofSeconds(12))).isEqualTo(8);

            TestPropertyValues.of("job.cron=0 * * * * *", "job.hold=30s").applyTo(context);

            assertThat(runsOfEight(job::run, Duration.ofSeconds(12))).isEqualTo(8);
        });
    }

    /** Like the scheduler, this calls the method once, and subscribes for each run. */
    private int runsOfEight(Supplier<Mono<String>> method, Duration period) {
        Mono<String> job = method.get();
        int runs = 0;
        for (int trigger = 0; trigger < 8; trigger++) {
            runs += job.blockOptional(Await.PATIENCE).isPresent() ? 1 : 0;
            time.advanceTimeBy(period);
        }
        return runs;
    }

    static class Job {

        @Scheduled(cron = "${job.cron}")
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "${job.hold}")
        Mono<String> run() {
            return Mono.just("ran");
        }
    }

    @Scope(value = "refresh", proxyMode = ScopedProxyMode.TARGET_CLASS)
    static class RefreshedJob extends Job {
    }
}
