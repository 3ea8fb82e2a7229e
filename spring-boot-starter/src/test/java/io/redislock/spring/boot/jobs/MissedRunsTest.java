package io.redislock.spring.boot.jobs;

import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.mockito.Mockito.mock;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.observation.DefaultMeterObservationHandler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.advice.NeighborBeans;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ApplicationContext;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.SchedulingConfigurer;
import org.springframework.scheduling.config.ScheduledTaskHolder;
import reactor.core.publisher.Mono;

/** Jobs that ask every second while Redis is down. The test triggers them as the scheduler would. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class MissedRunsTest {

    private static final String REPORT = "Unexpected error occurred in scheduled";

    private final InMemoryLocks locks = new InMemoryLocks();
    private final ApplicationContextRunner withoutJobs = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withBean(InMemoryLocks.class, () -> locks)
            .withBean("taskScheduler", TaskScheduler.class, () -> mock(TaskScheduler.class));
    private final ApplicationContextRunner runner = withoutJobs.withBean(Polling.class);

    @Test
    void eachJobReportsItsFirstMissedRunOnly(CapturedOutput output) {
        runner.run(context -> {
            locks.makeUnavailable();
            for (int second = 0; second < 10; second++) {
                trigger(context);
            }
            assertThat(output.getAll().split(REPORT)).hasSize(1 + 2);

            locks.reset();
            trigger(context);
            assertThat(context.getBean(Polling.class).runs()).isEqualTo(2);
        });
    }

    @Test
    void springCountsMissedRunsAsErrorsAndBusyOnesAsSuccesses(CapturedOutput output) {
        MeterRegistry meters = new SimpleMeterRegistry();
        ObservationRegistry observations = ObservationRegistry.create();
        observations.observationConfig().observationHandler(new DefaultMeterObservationHandler(meters));
        SchedulingConfigurer observed = tasks -> tasks.setObservationRegistry(observations);
        runner.withBean(SchedulingConfigurer.class, () -> observed).run(context -> {
            locks.makeBusy("prices");
            trigger(context);
            locks.makeUnavailable();
            for (int second = 0; second < 10; second++) {
                trigger(context);
            }

            assertThat(meters.get("tasks.scheduled.execution").tag("code.function", "prices").timers())
                    .map(timer -> timer.getId().getTag("outcome") + " " + timer.count())
                    .containsExactlyInAnyOrder("SUCCESS 1", "ERROR 10");
            assertThat(output.getAll().split(REPORT)).hasSize(1 + 2);
        });
    }

    @Test
    void retryAdviceGetsEveryError(CapturedOutput output) throws ClassNotFoundException {
        assumeTrue(NeighborBeans.RETRYABLE, "needs Spring 7, as in the runs on Boot 4");
        withoutJobs.withBean(Class.forName(NeighborBeans.RESILIENCE + "RetryAnnotationBeanPostProcessor"))
                .withBean(NeighborBeans.retryable(Polling.class)).run(context -> {
                    locks.makeUnavailable();
                    for (int second = 0; second < 3; second++) {
                        trigger(context);
                    }

                    Await.until("each run has failed", () -> output.getAll().split(REPORT).length == 1 + 2 * 3);
                });
    }

    @Test
    void jobThatCallsAnotherGetsEveryError() {
        runner.withBean(Calling.class).run(context -> {
            locks.makeUnavailable();
            for (int second = 0; second < 10; second++) {
                trigger(context);
            }

            assertThat(context.getBean(Calling.class).fallbacks).hasValue(20);
        });
    }

    @Test
    void callerInTheApplicationGetsEveryError() {
        runner.run(context -> {
            locks.makeUnavailable();
            trigger(context);

            assertThatThrownBy(() -> context.getBean(Polling.class).prices().retry(3).block(Await.PATIENCE))
                    .matches(unavailable());
        });
    }

    @Test
    void holdAfterKeepsTheNextTriggerOut() {
        runner.run(context -> {
            trigger(context);
            trigger(context);

            assertThat(context.getBean(Polling.class).runs()).isEqualTo(3);
        });
    }

    private static void trigger(ApplicationContext context) {
        context.getBean(ScheduledTaskHolder.class).getScheduledTasks()
                .forEach(scheduled -> scheduled.getTask().getRunnable().run());
    }

    record Calling(Polling jobs, AtomicInteger fallbacks) {

        @Autowired
        Calling(Polling jobs) {
            this(jobs, new AtomicInteger());
        }

        @Scheduled(fixedDelay = 1000)
        public Mono<Integer> atOnce() {
            return jobs.prices().onErrorResume(unavailable(), missed -> Mono.just(fallbacks.incrementAndGet()));
        }

        @Scheduled(fixedDelay = 1000)
        public Mono<Integer> deferred() {
            return Mono.defer(jobs::prices)
                    .onErrorResume(unavailable(), missed -> Mono.just(fallbacks.incrementAndGet()));
        }
    }

    @EnableScheduling
    static class Polling {

        private final AtomicInteger runs = new AtomicInteger();

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'prices'", skipIfBusy = true)
        public Mono<Integer> prices() {
            return Mono.fromSupplier(runs::incrementAndGet);
        }

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'cleanup'", skipIfBusy = true, holdAfter = "5m", suppressWarnings = "skipped-retry")
        public Mono<Integer> cleanup() {
            return Mono.fromSupplier(runs::incrementAndGet);
        }

        int runs() {
            return runs.get();
        }
    }
}
