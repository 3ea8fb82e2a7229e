package io.redislock.spring.boot.recipes;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** Triggers the manual's cron job on two instances while Redis is away. */
@Tag("slow")
class PatientJobTest {

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final RedisClient client = RedisClient.create(redis.uri());
    private final AtomicInteger runs = new AtomicInteger();
    private final Jobs first = new Jobs();
    private final Jobs second = new Jobs();

    class Jobs {

        private final ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client)
                .defaults(LockOptions.defaults().waitAtMost(Duration.ofSeconds(3)))
                .build();

        // snippet: patient-job
        @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
        public Mono<Void> invoices() {
            LockOptions once = locks.defaults().holdAtLeast(Duration.ofHours(12));
            return locks.withLock("invoices", once, lock -> sendInvoices())
                    .retryWhen(Retry.fixedDelay(60, Duration.ofSeconds(1)).filter(unavailable()))
                    .onErrorComplete(busy());
        }
        // end
    }

    @AfterEach
    void close() {
        try (redis; client) {
            Mono.when(first.locks.close(), second.locks.close()).block(PATIENCE);
        }
    }

    @Test
    void runsOnceAfterARestart() {
        assertOneRunAfter(redis::kill, redis::restart);
    }

    @Test
    void runsOnceAlthoughAFrozenServerGrantsAnAttemptThatHasTimedOut() {
        assertOneRunAfter(redis::pause, redis::resume);
    }

    private void assertOneRunAfter(Runnable outage, Runnable recovery) {
        outage.run();
        var triggered = List.of(first.invoices().toFuture(), second.invoices().toFuture());
        try {
            for (Jobs instance : List.of(first, second)) {
                assertThatThrownBy(() -> instance.locks.withLock("no-retry", lock -> sendInvoices()).block(PATIENCE))
                        .matches(unavailable());
            }
        } finally {
            recovery.run();
        }

        assertThat(triggered).allSatisfy(run -> assertThat(run).succeedsWithin(PATIENCE));
        assertThat(runs).hasValue(1);
    }

    private Mono<Void> sendInvoices() {
        return Mono.fromRunnable(runs::incrementAndGet);
    }
}
