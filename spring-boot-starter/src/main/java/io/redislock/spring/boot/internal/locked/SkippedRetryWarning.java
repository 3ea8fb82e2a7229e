package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.stream.Stream;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;

/**
 * Warns of a retry annotation on a method that has {@code skipIfBusy} and a minimum hold. The annotation of
 * spring-retry is harmless: it retries only thrown exceptions, and a locked method fails through its publisher. The
 * others treat a suspending function in that way, and so never retry it.
 */
final class SkippedRetryWarning {

    private static final String SPRING_RETRYABLE = "org.springframework.resilience.annotation.Retryable";
    private static final String RESILIENCE4J_RETRY = "io.github.resilience4j.retry.annotation.Retry";

    private SkippedRetryWarning() {
    }

    static void warnIfRetried(Method method, Class<?> beanClass, LockedMethodWarnings warnings) {
        if (hasRetryableWithoutPredicate(method, beanClass)) {
            warn("@Retryable", warnings);
        } else if (hasResilience4jRetry(method)) {
            warn("@Retry", warnings);
        }
    }

    /** The method's annotation replaces that of the class. */
    private static boolean hasRetryableWithoutPredicate(Method method, Class<?> beanClass) {
        return Stream.<AnnotatedElement>of(method, beanClass)
                .map(element -> MergedAnnotations.from(element, SearchStrategy.TYPE_HIERARCHY).get(SPRING_RETRYABLE))
                .filter(MergedAnnotation::isPresent).findFirst()
                .filter(retryable -> retryable.hasDefaultValue("predicate")).isPresent();
    }

    /** Resilience4j's pointcut ignores inherited annotations. */
    private static boolean hasResilience4jRetry(Method method) {
        return MergedAnnotations.from(method).isPresent(RESILIENCE4J_RETRY)
                || MergedAnnotations.from(method.getDeclaringClass()).isPresent(RESILIENCE4J_RETRY);
    }

    private static void warn(String annotation, LockedMethodWarnings warnings) {
        warnings.warnUnlessSuppressed(LockedMethodWarnings.SKIPPED_RETRY,
                "a failure may be hidden, because atLeast or holdAfter keeps the lock after a failed attempt, and "
                        + "skipIfBusy then skips the next attempt of " + annotation + " as a success",
                "Retry inside the lock, for example with retryWhen in the method, or give the retry a predicate that "
                        + "matches only RedisLockException.unavailable().");
    }
}
