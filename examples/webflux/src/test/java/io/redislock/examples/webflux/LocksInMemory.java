package io.redislock.examples.webflux;

import io.redislock.test.InMemoryLocks;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;

@TestConfiguration(proxyBeanMethods = false)
class LocksInMemory {

    @Bean
    @Primary
    InMemoryLocks locksInMemory() {
        return new InMemoryLocks();
    }
}
