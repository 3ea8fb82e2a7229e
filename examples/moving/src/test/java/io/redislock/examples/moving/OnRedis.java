package io.redislock.examples.moving;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** One Redis for all tests, empty before each. It ends with the JVM, as do the clients. */
final class OnRedis implements BeforeEachCallback {

    static final EmbeddedRedis REDIS = EmbeddedRedis.start();
    static final RedisClient CLIENT = RedisClient.create(REDIS.uri());

    static final RedisCommands<String, String> COMMANDS = CLIENT.connect().sync();

    /** Another instance of the application. */
    static ReactiveRedisLocks instance(String keyPrefix) {
        return ReactiveRedisLocks.builder(CLIENT).keyPrefix(keyPrefix).build();
    }

    /** For the libraries that are built on Spring Data. */
    static LettuceConnectionFactory springData() {
        LettuceConnectionFactory connections = new LettuceConnectionFactory(REDIS.host(), REDIS.port());
        connections.afterPropertiesSet();
        connections.start();
        return connections;
    }

    /** Lets a key expire now, which has an expiry. */
    static void expire(String key) {
        assertThat(COMMANDS.pttl(key)).as("expiry of " + key).isPositive();
        COMMANDS.pexpire(key, 1);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        COMMANDS.flushall();
    }
}
