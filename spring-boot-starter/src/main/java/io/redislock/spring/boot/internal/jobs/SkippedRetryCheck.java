package io.redislock.spring.boot.internal.jobs;

import io.redislock.LockUnavailableException;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.core.KotlinDetector;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;

/**
 * Finds a retry annotation on a method that has {@code skipIfBusy} and a minimum hold. The annotation of
 * spring-retry is harmless: it retries only thrown exceptions, and a locked method fails through its publisher. The
 * others treat a suspending function in that way, and so never retry it.
 */
public final class SkippedRetryCheck {

    private static final String SPRING_RETRYABLE = "org.springframework.resilience.annotation.Retryable";
    private static final String RESILIENCE4J_RETRY = "io.github.resilience4j.retry.annotation.Retry";
    private static final List<Class<?>> ONLY_UNAVAILABLE = List.of(LockUnavailableException.class);

    private SkippedRetryCheck() {
    }

    /** This runs for each class, because a subclass that shares the method may add the retry annotation. */
    public static void check(Job job, Class<?> beanClass) {
        Method method = job.method();
        if (!job.locked().skipIfBusy() || job.minimumHold().isZero() || KotlinDetector.isSuspendingFunction(method)) {
            return;
        }
        boolean retryable = hasUnrestrictedRetryable(method, beanClass);
        if (retryable || hasResilience4jRetry(method)) {
            job.findings().report(Mistake.SKIPPED_RETRY, "a failure may be hidden, because atLeast or holdAfter keeps "
                    + "the lock after a failed attempt, and skipIfBusy then skips the next attempt of "
                    + (retryable ? "@Retryable" : "@Retry") + " as a success",
                    "Retry inside the lock, for example with retryWhen in the method, or give the retry a predicate "
                            + "that matches only RedisLockException.unavailable().");
        }
    }

    /** The method's annotation replaces that of the class. */
    private static boolean hasUnrestrictedRetryable(Method method, Class<?> beanClass) {
        return Stream.<AnnotatedElement>of(method, beanClass)
                .map(element -> MergedAnnotations.from(element, SearchStrategy.TYPE_HIERARCHY).get(SPRING_RETRYABLE))
                .filter(MergedAnnotation::isPresent).findFirst()
                .filter(retryable -> retryable.hasDefaultValue("predicate")
                        && !List.of(retryable.getClassArray("includes")).equals(ONLY_UNAVAILABLE)).isPresent();
    }

    /** Resilience4j ignores inherited annotations, and a {@code Flow}. */
    private static boolean hasResilience4jRetry(Method method) {
        return !method.getReturnType().getName().equals("kotlinx.coroutines.flow.Flow")
                && (MergedAnnotations.from(method).isPresent(RESILIENCE4J_RETRY)
                        || MergedAnnotations.from(method.getDeclaringClass()).isPresent(RESILIENCE4J_RETRY));
    }
}
