package io.redislock.spring.boot.advice;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

import io.github.resilience4j.spring6.retry.configure.RetryAspect;
import io.github.resilience4j.spring6.timelimiter.configure.TimeLimiterAspect;
import io.micrometer.observation.aop.ObservedAspect;
import org.springframework.aop.Advisor;
import org.springframework.aop.aspectj.AbstractAspectJAdvice;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.cache.interceptor.BeanFactoryCacheOperationSourceAdvisor;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.validation.beanvalidation.MethodValidationInterceptor;

/** Advice that commonly stands beside {@code @Locked}. {@link NeighborBeans} applies all of it. */
enum Neighbor {
    SECURITY(advisor -> advisor.getAdvice().getClass().getName().startsWith("org.springframework.security")),
    RETRYABLE(advisor -> advisor.getAdvice().getClass().getName().startsWith("org.springframework.resilience")),
    RESILIENCE4J_RETRY(aspect(RetryAspect.class)),
    TIME_LIMITER(aspect(TimeLimiterAspect.class)),
    CACHE(advisor -> advisor instanceof BeanFactoryCacheOperationSourceAdvisor),
    SYNC_CACHE(advisor -> advisor instanceof DefaultPointcutAdvisor && advisor.getAdvice() instanceof CacheInterceptor),
    TRANSACTION(advisor -> advisor.getAdvice().getClass().getName().endsWith("TransactionInterceptor")),
    VALIDATION(advisor -> advisor.getAdvice() instanceof MethodValidationInterceptor),
    OBSERVATION(aspect(ObservedAspect.class)),
    AROUND(aspect(NeighborBeans.Proceeding.class));

    private final Predicate<Advisor> owns;

    Neighbor(Predicate<Advisor> owns) {
        this.owns = owns;
    }

    /** Up to two neighbors, with and without a transaction as a third. */
    static List<Set<Neighbor>> combinations() {
        List<Neighbor> all = Stream.of(values()).filter(one -> one != RETRYABLE || NeighborBeans.RETRYABLE).toList();
        Stream<Set<Neighbor>> pairs = all.stream().flatMap(one -> all.stream()
                .flatMap(other -> Stream.of(EnumSet.of(one, other), EnumSet.of(one, other, TRANSACTION))));
        return Stream.concat(Stream.of(Set.<Neighbor>of()), pairs).distinct().toList();
    }

    /** Removes the advice of all others from a proxy. The rest stays in the order that Spring gave it. */
    static <T> T keepOnly(Set<Neighbor> kept, T bean) {
        Advised proxy = (Advised) bean;
        for (Neighbor neighbor : values()) {
            List<Advisor> advisors = Stream.of(proxy.getAdvisors()).filter(neighbor.owns).toList();
            if (kept.contains(neighbor)) {
                assertThat(advisors).as("the advice of %s", neighbor).isNotEmpty();
            } else {
                advisors.forEach(proxy::removeAdvisor);
            }
        }
        return bean;
    }

    private static Predicate<Advisor> aspect(Class<?> type) {
        return advisor -> advisor.getAdvice() instanceof AbstractAspectJAdvice advice
                && advice.getAspectJAdviceMethod().getDeclaringClass() == type;
    }
}
