package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** Runs the code of the page about Redlock. */
class RedlockUseTest {

    @Test
    void lockIsHeldByAMajority() {
        List<EmbeddedRedis> redis = Stream.generate(EmbeddedRedis::start).limit(3).toList();
        List<String> uris = redis.stream().map(EmbeddedRedis::uri).toList();
        // snippet: redlock
        List<RedisClient> servers = uris.stream().map(RedisClient::create).toList();
        ReactiveRedisLocks locks = ReactiveRedisLocks.redlock(servers); // blocks until connected
        // end
        try {
            redis.get(0).close();
            assertThat(locks.withLock("order:123", lock -> Mono.just(lock.isAcquired())).block(Await.PATIENCE))
                    .isTrue();
        } finally {
            locks.close().block(Await.PATIENCE);
            servers.forEach(RedisClient::shutdown);
            redis.forEach(EmbeddedRedis::close);
        }
    }
}
