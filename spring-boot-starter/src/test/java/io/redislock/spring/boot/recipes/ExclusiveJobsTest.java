package io.redislock.spring.boot.recipes;

import static io.redislock.RedisLockException.busy;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** A nightly job and a frequent one that must not overlap. The test stands in for the schedulers of two instances. */
class ExclusiveJobsTest {

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final InMemoryLocks locks = new InMemoryLocks();
    private final StringBuffer runs = new StringBuffer();

    class Jobs {

        // snippet: exclusive-jobs
        @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
        @Locked(value = "'rebuild'", skipIfBusy = true, atLeast = "12h")
        public Mono<Void> nightly() {
            LockOptions patient = locks.defaults().name("catalog").waitAtMost(Duration.ofMinutes(10));
            return locks.withLock("catalog", patient, lock -> rebuildCatalog());
        }

        @Scheduled(fixedDelay = 1000)
        @Locked(value = "'update'", skipIfBusy = true, atLeast = "5m")
        public Mono<Void> frequent() {
            return locks.withLock("catalog", locks.defaults().name("catalog").noWait(), lock -> updateCatalog())
                    .onErrorComplete(busy());
        }
        // end

        @Locked(value = "'catalog'", skipIfBusy = true, atLeast = "12h")
        public Mono<Void> nightlyOnOneKey() {
            return rebuildCatalog();
        }

        @Locked(value = "'catalog'", skipIfBusy = true, atLeast = "5m")
        public Mono<Void> frequentOnOneKey() {
            return updateCatalog();
        }
    }

    @AfterEach
    void endVirtualTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void theNightlyJobWaitsAndRunsOnceAndTheFrequentOneResumes() {
        withJobs(jobs -> runOneNight(jobs.nightly(), jobs.frequent()));

        assertThat(runs).hasToString("(update)(rebuild)(update)");
    }

    @Test
    void oneKeyForBothSilentlySkipsTheNightlyJob() {
        withJobs(jobs -> runOneNight(jobs.nightlyOnOneKey(), jobs.frequentOnOneKey()));

        assertThat(runs).hasToString("(update)(update)(update)");
    }

    @Test
    void aNightlyJobThatWaitsInVainFails() {
        locks.makeBusy("catalog");
        withJobs(jobs -> {
            CompletableFuture<Void> run = jobs.nightly().toFuture();

            time.advanceTimeBy(Duration.ofMinutes(11));

            assertThat(run).failsWithin(Duration.ZERO).withThrowableThat()
                    .withCauseInstanceOf(LockNotAcquiredException.class);
        });
    }

    private void runOneNight(Mono<Void> nightly, Mono<Void> frequent) {
        for (int minute = 0; minute < 15; minute++) {
            for (int instance = 0; instance < 2; instance++) {
                (minute == 1 ? nightly : frequent).subscribe(null, runs::append);
            }
            time.advanceTimeBy(Duration.ofSeconds(61));
        }
    }

    private void withJobs(Consumer<Jobs> test) {
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(InMemoryLocks.class, () -> locks)
                .withBean(Jobs.class, Jobs::new)
                .run(context -> test.accept(context.getBean(Jobs.class)));
    }

    private Mono<Void> rebuildCatalog() {
        return work("rebuild", 6);
    }

    private Mono<Void> updateCatalog() {
        return work("update", 2);
    }

    private Mono<Void> work(String name, int minutes) {
        runs.append('(').append(name);
        return Mono.delay(Duration.ofMinutes(minutes)).doOnNext(end -> runs.append(')')).then();
    }
}
