package io.redislock.spring.boot.separate;

import io.lettuce.core.RedisURI;
import io.redislock.spring.boot.RedisLockConnectionFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

// snippet: lock-redis
@Configuration(proxyBeanMethods = false)
public class LockRedis {

    @Bean(defaultCandidate = false) // without this, the cache moves here too
    @RedisLockConnectionFactory
    LettuceConnectionFactory lockConnectionFactory(@Value("${lock-redis.url}") String url) {
        RedisURI uri = RedisURI.create(url);
        return new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(uri),
                LettuceClientConfiguration.builder().apply(uri).build()); // TLS and the timeout
    }
}
// end
