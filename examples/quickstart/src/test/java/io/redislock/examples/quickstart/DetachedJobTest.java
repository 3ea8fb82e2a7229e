package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;

/** Locked work starts a job under another key, and does not await it. */
class DetachedJobTest {

    private final Logger log = LoggerFactory.getLogger(DetachedJobTest.class);
    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final RedisClient client = RedisClient.create(redis.uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client)
            .defaults(LockOptions.defaults().commandTimeout(Await.PATIENCE))
            .build();

    private final Sinks.Empty<Void> started = Sinks.empty();
    private final Sinks.Empty<Void> finish = Sinks.empty();
    private final Mono<Void> job = locks.withLock("mail", locks.defaults().finishOnCancel(),
            lock -> Mono.fromRunnable(started::tryEmitEmpty).then(finish.asMono()));

    @AfterEach
    void close() {
        try (redis; client) {
            finish.tryEmitEmpty();
            locks.close().block(Await.PATIENCE);
        }
    }

    private void detachJob() {
        // snippet: detach
        job.subscribeOn(Schedulers.parallel()).subscribe(null, failure -> log.error("The job failed", failure));
        // end
    }

    @Test
    void blockingWorkEndsBeforeADetachedJob() {
        assertEndsBeforeTheJob(locks.withLockCallable("order", locks.defaults(), lock -> {
            detachJob();
            started.asMono().block(Await.PATIENCE);
            return "saved";
        }));
    }

    @Test
    void reactiveWorkEndsBeforeADetachedJob() {
        assertEndsBeforeTheJob(locks.withLock("order",
                lock -> Mono.fromRunnable(this::detachJob).then(started.asMono()).thenReturn("saved")));
    }

    @Test
    void jobWithTheContextOfTheWorkDelaysTheResultAndTheRelease() {
        CompletableFuture<String> result = locks.withLock("order", lock -> Mono.deferContextual(context -> {
            job.contextWrite(context).subscribe();
            return started.asMono().thenReturn("saved");
        })).toFuture();
        started.asMono().block(Await.PATIENCE);

        assertThat(isHeld("order")).isTrue();
        assertThat(result).isNotDone();
        finish.tryEmitEmpty();
        assertThat(result).succeedsWithin(Await.PATIENCE).isEqualTo("saved");
    }

    private void assertEndsBeforeTheJob(Mono<String> call) {
        assertThat(call.block(Await.PATIENCE)).isEqualTo("saved");
        assertThat(isHeld("order")).isFalse();
        assertThat(isHeld("mail")).isTrue();
    }

    private boolean isHeld(String key) {
        return locks.query(key).blockOptional(Await.PATIENCE).isPresent();
    }
}
