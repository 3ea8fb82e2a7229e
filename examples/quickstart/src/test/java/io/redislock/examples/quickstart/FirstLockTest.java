package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** Runs the code at the top of the README. */
class FirstLockTest {

    record Order(int id) {
    }

    record Receipt(Order order) {
    }

    @Test
    void theWorkRunsAndTheLockIsReleased() {
        Order order = new Order(123);
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            String redisUri = redis.uri();
            // snippet: first
            RedisClient client = RedisClient.create(redisUri); // redis://localhost:6379
            ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).keyPrefix("lock:").build();

            Mono<Receipt> receipt = locks.withLock("order:123", lock -> charge(order));
            // end

            try (client) {
                assertThat(receipt.block(Await.PATIENCE)).isEqualTo(new Receipt(order));
                assertThat(locks.query("order:123").blockOptional(Await.PATIENCE)).isEmpty();
            }
        }
    }

    private static Mono<Receipt> charge(Order order) {
        return Mono.just(new Receipt(order));
    }
}
