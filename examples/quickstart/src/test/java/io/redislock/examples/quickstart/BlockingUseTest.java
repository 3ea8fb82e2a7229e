package io.redislock.examples.quickstart;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Work that blocks, as the documentation shows it. */
class BlockingUseTest {

    private volatile String thread;

    @Test
    void workRunsWhereItMayBlock() {
        EmbeddedRedis redis = EmbeddedRedis.start();
        RedisClient client = RedisClient.create(redis.uri());
        ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);

        // snippet: blocking
        Mono<Integer> rows = locks.withLockCallable("stock", lock -> jdbcUpdate());
        // end

        assertThat(rows.block(Await.PATIENCE)).isEqualTo(1);
        assertThat(thread).matches("(boundedElastic|redislock-spare)-.*"); // the latter on a busy machine
        locks.close().block(Await.PATIENCE);
        client.shutdown();
        redis.close();
    }

    private int jdbcUpdate() {
        thread = Thread.currentThread().getName();
        return 1;
    }
}
