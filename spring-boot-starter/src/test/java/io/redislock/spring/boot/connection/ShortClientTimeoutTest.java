package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.dao.QueryTimeoutException;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Mono;

/** The timeout of the application's own commands does not apply to those of the locks. */
@Tag("slow")
@Tag("versions")
class ShortClientTimeoutTest {

    @Test
    void commandTimeoutDecidesWhetherAPauseFailsACall() {
        try (EmbeddedRedis redis = EmbeddedRedis.start(); RedisClient admin = RedisClient.create(redis.uri())) {
            RedisCommands<String, String> commands = admin.connect().sync();
            Contexts.on(redis).withPropertyValues("spring.data.redis.timeout=1s").run(context -> {
                ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                Mono<Boolean> ownCommand = context.getBean(ReactiveStringRedisTemplate.class).hasKey("other");
                ownCommand.block(Await.PATIENCE);

                commands.clientPause(1800);
                assertThat(locks.withLock("a", lock -> Mono.just("ran")).block(Await.PATIENCE)).isEqualTo("ran");

                redis.pause();
                assertThatThrownBy(() -> locks.acquire("b", locks.defaults().commandTimeout(Duration.ofMillis(100)))
                        .block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class);
                assertThatThrownBy(() -> ownCommand.block(Await.PATIENCE)).isInstanceOf(QueryTimeoutException.class);
                redis.resume();
            });
        }
    }
}
