package io.redislock.spring.boot.shutdown;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.observation.ObservationRegistry;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.LocalWeb;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.connection.TaskAwaitTerminationReader;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.WebFluxApplication;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.task.TaskSchedulingAutoConfiguration;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.Lifecycle;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Work under a lock gets the time at shutdown that the application has configured. */
class ShutdownTest {

    private static final String AWAIT = "spring.task.scheduling.shutdown.await-termination";

    private final String prefix = "redislock.key-prefix=" + UUID.randomUUID();

    @ParameterizedTest
    @CsvSource({
        "redislock.drain-timeout=1m, onComplete",
        AWAIT + "=true, onComplete",
        AWAIT + "=true redislock.drain-timeout=0s, cancel",
        AWAIT + "=false, onComplete",
        "spring.lifecycle.timeout-per-shutdown-phase=100ms, cancel",
        "spring.lifecycle.timeout-per-shutdown-phase=100ms redislock.drain-timeout=1m, onComplete"
    })
    void scheduledJobFinishesUnlessTheDrainIsTooShort(String properties, String outcome) {
        Job job = new Job(outcome.equals("cancel") ? Duration.ofSeconds(10) : Duration.ofMillis(300));
        Contexts.withDefaultDrain(RedisServer.shared()).withPropertyValues(prefix)
                .withPropertyValues(properties.split(" "))
                .withConfiguration(AutoConfigurations.of(TaskSchedulingAutoConfiguration.class))
                .withUserConfiguration(Scheduling.class).withBean(Job.class, () -> job)
                .run(context -> assertThat(job.started).succeedsWithin(Await.PATIENCE));

        assertThat(job.outcome).succeedsWithin(Await.PATIENCE).isEqualTo(outcome);
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void jobThatIsCutOffForWantOfADrainTimeoutIsReported(CapturedOutput log) {
        Job job = new Job(Await.PATIENCE);
        Contexts.on(RedisServer.shared()).withPropertyValues(prefix, "redislock.finish-on-cancel=true")
                .withUserConfiguration(Scheduling.class).withBean(Job.class, () -> job)
                .run(context -> assertThat(job.started).succeedsWithin(Await.PATIENCE));

        assertThat(job.outcome).succeedsWithin(Await.PATIENCE).isEqualTo("cancel");
        assertThat(FlushedLog.read(log)).containsOnlyOnce(
                "Closing cancels work that was meant to finish under the lock \"job\", because the drain timeout of "
                        + "0 ms");
        Await.until("the job's error is logged",
                () -> log.getAll().contains("the locks were closed and their drain timeout was over"));
    }

    @ParameterizedTest
    @CsvSource({"true, true, 1", "true, false, 0", "false, true, 0"})
    @ExtendWith(OutputCaptureExtension.class)
    void workThatOutlastsTheBeansOfAFailedStartupIsReported(boolean failing, boolean working, int warnings,
            CapturedOutput log) {
        Contexts.on(RedisServer.shared()).withPropertyValues(prefix, "failing=" + failing, "working=" + working)
                .withBean(Migration.class)
                .run(context -> assertThat(context.getStartupFailure() != null).isEqualTo(failing));

        assertThat(FlushedLog.read(log).lines()).filteredOn(line -> line.contains("ApplicationRunner"))
                .hasSize(warnings).allMatch(line -> line.contains("WARN") && line.contains("\"migration\""));
    }

    static class Migration {

        Migration(ReactiveRedisLocks locks, @Value("${failing}") boolean failing,
                @Value("${working}") boolean working) {
            if (working) {
                locks.withLock("migration", lock -> Mono.never()).onErrorComplete().subscribe();
                Await.until("the lock is held", () -> !locks.holds().isEmpty());
            }
            if (failing) {
                throw new IllegalStateException("The startup fails");
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"false, 0", "true, 1"})
    @ExtendWith(OutputCaptureExtension.class)
    void failedStartupReportsTheJobOfALeaderButNotItsTerm(boolean working, int warnings, CapturedOutput log) {
        Contexts.on(RedisServer.shared()).withPropertyValues(prefix, "working=" + working)
                .withBean(ObservationRegistry.class, ObservationRegistry::create).withBean(FailingLeader.class)
                .run(context -> assertThat(context).getFailure().hasRootCauseMessage("The startup fails"));

        assertThat(FlushedLog.read(log).lines()).filteredOn(line -> line.contains("ApplicationRunner"))
                .hasSize(warnings).allMatch(line -> line.contains("\"job\""));
    }

    static class FailingLeader {

        FailingLeader(ReactiveRedisLocks locks, @Value("${working}") boolean working) {
            CompletableFuture<Boolean> started = new CompletableFuture<>();
            Mono<Object> work = Mono.never().doFirst(() -> started.complete(true));
            locks.whileLeader("leader", term -> working ? locks.withLock("job", lock -> work) : work).subscribe();
            assertThat(started).succeedsWithin(Await.PATIENCE);
            throw new IllegalStateException("The startup fails");
        }
    }

    @Test
    void leaderDoesNotUseUpTheDrainTimeout() {
        Contexts.on(RedisServer.shared()).withPropertyValues(prefix, "redislock.drain-timeout=1m").run(context -> {
            CompletableFuture<Boolean> elected = new CompletableFuture<>();
            Mono<Void> candidacy = context.getBean(ReactiveRedisLocks.class)
                    .whileLeader("leader", lock -> Mono.never().doFirst(() -> elected.complete(true))).then();
            CompletableFuture<Void> leaderAndFollower = Mono.when(candidacy, candidacy).toFuture();
            assertThat(elected).succeedsWithin(Await.PATIENCE);

            assertThat(CompletableFuture.runAsync(context::close)).succeedsWithin(Await.PATIENCE);

            assertThat(leaderAndFollower).succeedsWithin(Await.PATIENCE);
        });
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void bareHandleDoesNotDelayAShortenedDefault(CapturedOutput log) {
        Contexts.withDefaultDrain(RedisServer.shared())
                .withPropertyValues(prefix, "spring.lifecycle.timeout-per-shutdown-phase=9s").run(context -> {
                    ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                    assertThat(locks.acquire("handle").block(Await.PATIENCE)).isNotNull();
                });

        assertThat(FlushedLog.read(log)).contains("drainTimeout=PT9S").doesNotContain("Closing waits");
    }

    @Test
    void interruptedThreadWaitsForTheDrainAndStaysInterrupted() {
        Contexts.on(RedisServer.shared()).withPropertyValues(prefix, "redislock.drain-timeout=1m").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            CompletableFuture<Boolean> started = new CompletableFuture<>();
            CompletableFuture<Boolean> finish = new CompletableFuture<>();
            locks.withLock("job", lock -> Mono.fromFuture(finish).doFirst(() -> started.complete(true))).subscribe();
            assertThat(started).succeedsWithin(Await.PATIENCE);
            FutureTask<Boolean> interruptedAfterStop = new FutureTask<>(() -> {
                Thread.currentThread().interrupt();
                ((Lifecycle) locks).stop();
                return Thread.interrupted();
            });
            Thread stopping = new Thread(interruptedAfterStop);

            stopping.start();
            Await.until("the thread waits with a timeout", () -> stopping.getState() == Thread.State.TIMED_WAITING);
            finish.complete(true);

            assertThat(interruptedAfterStop).succeedsWithin(Await.PATIENCE).isEqualTo(true);
        });
    }

    @Test
    void longestAwaitedPeriodApplies() {
        StandardEnvironment environment = new StandardEnvironment();
        TestPropertyValues.of(AWAIT + "-period=10s").applyTo(environment);
        assertThat(TaskAwaitTerminationReader.readAwaitTerminationPeriod(environment)).isZero();
        TestPropertyValues.of(AWAIT + "=true").applyTo(environment);
        assertThat(TaskAwaitTerminationReader.readAwaitTerminationPeriod(environment)).hasSeconds(10);
        TestPropertyValues.of("spring.task.execution.shutdown.await-termination=true").applyTo(environment);
        assertThat(TaskAwaitTerminationReader.readAwaitTerminationPeriod(environment)).hasSeconds(30);
        TestPropertyValues.of("spring.lifecycle.timeout-per-shutdown-phase=1m").applyTo(environment);
        assertThat(TaskAwaitTerminationReader.readAwaitTerminationPeriod(environment)).hasMinutes(1);
    }

    @Test
    void gracefulShutdownLetsARequestFinishUnderItsLock() {
        Job job = new Job(Duration.ofMillis(300));
        FutureTask<Integer> status;
        try (ConfigurableApplicationContext service = WebFluxApplication.start(
                beans -> beans.registerBean(Job.class, () -> job), prefix, "server.shutdown=graceful")) {
            status = new FutureTask<>(() -> LocalWeb.get(service, "/job").statusCode());
            new Thread(status).start();
            assertThat(job.started).succeedsWithin(Await.PATIENCE);
        }

        assertThat(status).succeedsWithin(Await.PATIENCE).isEqualTo(200);
    }

    @Configuration(proxyBeanMethods = false)
    @EnableScheduling
    static class Scheduling {
    }

    /** Runs until some time after the context has begun to close. */
    @RestController
    static class Job {

        private final CompletableFuture<Boolean> started = new CompletableFuture<>();
        private final CompletableFuture<String> outcome = new CompletableFuture<>();
        private final Sinks.Empty<Void> closing = Sinks.empty();
        private final Duration overrun;

        Job(Duration overrun) {
            this.overrun = overrun;
        }

        @EventListener(ContextClosedEvent.class)
        public void closing() {
            closing.tryEmitEmpty();
        }

        @GetMapping("/job")
        @Scheduled(fixedRate = 1, timeUnit = TimeUnit.HOURS)
        @Locked("'job'")
        public Mono<Void> run() {
            started.complete(true);
            return closing.asMono().then(Mono.delay(overrun)).then()
                    .doFinally(signal -> outcome.complete(signal.toString()));
        }
    }
}
