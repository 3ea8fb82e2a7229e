package io.redislock.spring.boot.leader;

import io.redislock.spring.boot.RedisLockAutoConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.util.ClassUtils;

/** Contexts that have the auto-configurations of an application without Spring Data Redis. */
final class LeaderContexts {

    private LeaderContexts() {
    }

    static ApplicationContextRunner withoutLocks() {
        return new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(AopAutoConfiguration.class,
                RedisLockAutoConfiguration.class,
                ClassUtils.resolveClassName("io.redislock.spring.boot.LockedAutoConfiguration", null)));
    }

    static ApplicationContextRunner inMemory() {
        return withoutLocks().withPropertyValues("redislock.in-memory=true");
    }
}
