import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import reactor.core.publisher.Mono;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

@SpringBootTest(properties = {"redislock.expiry=1m", "redislock.command-timeout=1m"}) // for a busy machine
class StarterTest {

    private static final RedisServer REDIS = new RedisServer(new EphemeralPortProvider().next());

    @BeforeAll
    static void startRedis() throws IOException {
        REDIS.start();
    }

    @AfterAll
    static void stopRedis() throws IOException {
        REDIS.stop();
    }

    @DynamicPropertySource
    static void whereRedisIs(DynamicPropertyRegistry properties) {
        properties.add("spring.data.redis.port", () -> REDIS.ports().get(0));
        properties.add("redislock.key-prefix", () -> "lock:");
    }

    @Test
    void methodRunsWhileRedisHasTheLock(@Autowired Shop shop) {
        assertEquals(Boolean.TRUE, shop.pay().block());
    }

    @SpringBootConfiguration
    @EnableAutoConfiguration
    static class Application {

        @Bean
        Shop shop(ReactiveRedisLocks locks) {
            return new Shop(locks);
        }
    }

    static class Shop {

        private final ReactiveRedisLocks locks;

        Shop(ReactiveRedisLocks locks) {
            this.locks = locks;
        }

        @Locked("'order:1'")
        public Mono<Boolean> pay() {
            return locks.query("order:1").hasElement();
        }
    }
}
