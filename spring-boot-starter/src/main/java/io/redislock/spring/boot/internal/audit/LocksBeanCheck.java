package io.redislock.spring.boot.internal.audit;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.audit.LockedAnnotationScanner.AuditViolation;
import io.redislock.spring.boot.internal.locked.LockedMethods;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.NoSuchBeanDefinitionException;
import org.springframework.beans.factory.NoUniqueBeanDefinitionException;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;

/**
 * Checks that a locked method will find its {@link ReactiveRedisLocks} bean. Spring has many rules for choosing among
 * beans, so the check makes the same lookup as a call does. It leaves that lookup out while a locks bean is yet to be
 * created, because a lazy bean must not connect to Redis early.
 */
record LocksBeanCheck(ConfigurableListableBeanFactory beans) {

    boolean hasLocksBean() {
        return locksBeanNames().length > 0;
    }

    Optional<AuditViolation> findReasonLookupFails(Method method) {
        if (!hasLocksBean()) {
            return Optional.of(new AuditViolation(method, "there is no ReactiveRedisLocks bean",
                    "Set redislock.connection.url, or, with Spring Data Redis, have one primary "
                            + "RedisConnectionFactory or one with @RedisLockConnectionFactory, or define that bean "
                            + "yourself. In tests, set redislock.in-memory=true. To run without locks, set "
                            + "redislock.enabled=false."));
        }
        try {
            if (allLocksBeansExist(beans)) {
                beans.getBean(LockedMethods.BEAN_NAME, LockedMethods.class).lookUpLocks();
            }
            return Optional.empty();
        } catch (NoUniqueBeanDefinitionException several) {
            return Optional.of(new AuditViolation(method,
                    "Spring cannot choose among the ReactiveRedisLocks beans " + several.getBeanNamesFound(),
                    "Mark only the one for @Locked as @Primary, or declare the others with "
                            + "@Bean(defaultCandidate = false)."));
        } catch (NoSuchBeanDefinitionException none) {
            return Optional.of(new AuditViolation(method,
                    "none of the ReactiveRedisLocks beans " + Arrays.toString(locksBeanNames()) + " can be injected",
                    "Declare the one for @Locked without defaultCandidate = false or autowireCandidate = false."));
        }
    }

    private String[] locksBeanNames() {
        return BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, ReactiveRedisLocks.class);
    }

    private static boolean allLocksBeansExist(@Nullable BeanFactory factory) {
        return factory == null || factory instanceof ConfigurableListableBeanFactory owner
                && Arrays.stream(owner.getBeanNamesForType(ReactiveRedisLocks.class))
                        .allMatch(name -> owner.containsSingleton(name) && !owner.isFactoryBean(name))
                && allLocksBeansExist(owner.getParentBeanFactory());
    }
}
