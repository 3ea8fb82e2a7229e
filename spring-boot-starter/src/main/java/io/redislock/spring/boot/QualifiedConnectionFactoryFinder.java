package io.redislock.spring.boot;

import io.redislock.spring.boot.internal.LocksNotStartedException;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.annotation.Condition;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.core.type.AnnotatedTypeMetadata;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.util.ClassUtils;

/**
 * Finds the bean that is annotated with {@link RedisLockConnectionFactory}. An application uses this annotation to give
 * the locks a Redis of their own.
 *
 * <p>The search covers beans of every type, so that annotating a bean of the wrong type fails the startup. A search
 * among connection factories alone would miss that mistake, and the locks would silently use the application's default
 * Redis.
 */
final class QualifiedConnectionFactoryFinder implements Condition {

    /**
     * Matches if any bean is annotated with {@link RedisLockConnectionFactory}. Spring Boot's
     * {@code @ConditionalOnBean} would overlook a bean that is declared with {@code defaultCandidate = false}.
     */
    @Override
    public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
        return !findQualifiedBeanNames(Objects.requireNonNull(context.getBeanFactory())).isEmpty();
    }

    /**
     * Returns the connection factory that is annotated with {@link RedisLockConnectionFactory}, or empty if no bean has
     * the annotation.
     *
     * @throws LocksNotStartedException if several beans have the annotation, or if the annotated bean is not a
     *     {@code LettuceConnectionFactory}
     */
    static Optional<LettuceConnectionFactory> findIn(ConfigurableListableBeanFactory beans) {
        List<String> names = findQualifiedBeanNames(beans);
        if (names.size() > 1) {
            throw new LocksNotStartedException("Several beans have @RedisLockConnectionFactory: "
                    + String.join(", ", names) + ".", "Keep it on the one that the locks should use.", null);
        }
        return names.stream().findFirst().map(name -> requireLettuceFactory(name, beans.getBean(name)));
    }

    private static LettuceConnectionFactory requireLettuceFactory(String name, Object bean) {
        if (bean instanceof LettuceConnectionFactory lettuce) {
            return lettuce;
        }
        throw new LocksNotStartedException("The bean '" + name + "' has @RedisLockConnectionFactory, but is a "
                + ClassUtils.getUserClass(bean).getName() + ".",
                "Make it a LettuceConnectionFactory. The rest of the application can keep its Redis client.", null);
    }

    /**
     * Returns the names of the beans that are annotated with {@link RedisLockConnectionFactory}, without creating any
     * bean. The parent context is searched only if this context has no such bean.
     */
    static List<String> findQualifiedBeanNames(ConfigurableListableBeanFactory beans) {
        List<String> names = Arrays.stream(beans.getBeanNamesForType(Object.class, true, false))
                .map(BeanFactoryUtils::transformedBeanName)
                .filter(name -> hasQualifier(beans, name))
                .map(name -> ScopedProxyUtils.isScopedTarget(name) ? ScopedProxyUtils.getOriginalBeanName(name) : name)
                .distinct().toList();
        return names.isEmpty() && beans.getParentBeanFactory() instanceof ConfigurableListableBeanFactory parent
                ? findQualifiedBeanNames(parent) : names;
    }

    private static boolean hasQualifier(ListableBeanFactory beans, String name) {
        return beans.findAnnotationOnBean(name, RedisLockConnectionFactory.class, false) != null;
    }
}
