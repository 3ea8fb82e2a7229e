package io.redislock.examples.quickstart;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;

import io.lettuce.core.RedisClient;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** A call that sits out an outage, as the documentation shows it. */
@Tag("slow")
class OutageUseTest {

    @Test
    void callSucceedsWhenRedisIsBack() {
        EmbeddedRedis redis = EmbeddedRedis.start();
        RedisClient client = RedisClient.create(redis.uri());
        ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);

        // snippet: outage
        Mono<String> patient = locks.withLock("report", lock -> write())
                .retryWhen(Retry.fixedDelay(60, Duration.ofSeconds(1))
                        .filter(unavailable())
                        .onRetryExhaustedThrow((retry, last) -> last.failure())); // keep the original error
        // end

        redis.kill();
        assertThatThrownBy(() -> locks.withLock("report", lock -> write()).block(Await.PATIENCE))
                .isInstanceOf(LockUnavailableException.class);
        CompletableFuture<String> written = patient.toFuture();
        redis.restart();
        assertThat(Mono.fromFuture(written).block(Await.PATIENCE)).isEqualTo("written");
        locks.close().block(Await.PATIENCE);
        client.shutdown();
        redis.close();
    }

    private static Mono<String> write() {
        return Mono.just("written");
    }
}
