package io.redislock.spring.boot.shutdown;

import io.redislock.reactor.ReactiveRedisLocks;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.stereotype.Component;

// snippet: locks-decoration
@Component
class LocksDecoration implements BeanPostProcessor {

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        // By name, so that a test can still inject its InMemoryLocks.
        return name.equals("reactiveRedisLocks") ? new NamedByPrefix((ReactiveRedisLocks) bean) : bean;
    }
}
// end
