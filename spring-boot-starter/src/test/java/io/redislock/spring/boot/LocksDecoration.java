package io.redislock.spring.boot;

import io.redislock.reactor.ReactiveRedisLocks;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.stereotype.Component;

// snippet: locks-decoration
@Component
class LocksDecoration implements BeanPostProcessor {

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        return bean instanceof ReactiveRedisLocks locks ? new NamedByPrefix(locks) : bean;
    }
}
// end
