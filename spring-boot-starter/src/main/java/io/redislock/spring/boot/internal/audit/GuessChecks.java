package io.redislock.spring.boot.internal.audit;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.spring.boot.internal.HiddenFields;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.StartupMistakes;
import io.redislock.spring.boot.internal.coroutine.SubscribedCoroutines;
import io.redislock.spring.boot.internal.jobs.JobSchedule;
import io.redislock.spring.boot.internal.jobs.SchedulerStack;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.KotlinDetector;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import org.springframework.util.ClassUtils;

import static io.redislock.spring.boot.internal.audit.OptionalBeans.namesOf;

/**
 * Checks the guesses about other libraries' internals whose failure would silently switch a protection off. A wrong one
 * fails the startup if the beans show that the application needs the protection, and is otherwise logged as an error.
 */
record GuessChecks(ConfigurableListableBeanFactory beans, StartupMistakes refusals) {

    /** Call this once all singletons exist. */
    void check(Set<Method> lockedMethods) {
        List<String> locks = namesOf(beans, ReactiveRedisLocks.class.getName());
        if (locks.isEmpty()) {
            return;
        }
        // The beans that are skipped are the starter's own, such as its health indicator.
        boolean takesLocks = !lockedMethods.isEmpty()
                || dependentsOf(locks).anyMatch(type -> !type.getPackageName().equals("io.redislock.spring.boot"));
        if (!namesOf(beans, ScheduledAnnotationBeanPostProcessor.class.getName()).isEmpty()
                && !SchedulerStack.recognizesScheduler()) {
            report(lockedMethods.stream().anyMatch(JobSchedule::isScheduled), "Spring Framework 7.1.1",
                    "recognize Spring's scheduler, so each instance would run each tick of a @Locked job");
        }
        if (!namesOf(beans, "org.springframework.boot.reactor.netty.NettyReactiveWebServerFactory", // since Boot 4
                "org.springframework.boot.web.embedded.netty.NettyReactiveWebServerFactory").isEmpty()
                && !HiddenFields.reachesRequestBody()) {
            report(takesLocks, "Reactor Netty 1.4.1",
                    "reach a request's body, so a disconnect would cut off the locked work of a request that has one");
        }
        List<String> operators = namesOf(beans, "org.springframework.transaction.reactive.TransactionalOperator");
        if (!operators.isEmpty()
                && ClassUtils.isPresent("kotlinx.coroutines.reactor.MonoKt", GuessChecks.class.getClassLoader())
                && !SubscribedCoroutines.findsJobs()) {
            report(takesLocks && dependentsOf(operators).anyMatch(KotlinDetector::isKotlinType),
                    "Reactor 3.9.1 and kotlinx.coroutines 1.11.0", "find the coroutine of executeAndAwait or "
                            + "Flow.transactional, so a rollback would not wait for it after a cancel");
        }
    }

    private void report(boolean needed, String newestTested, String loss) {
        LocksNotStartedException finding = new LocksNotStartedException("The locks cannot " + loss + ".",
                "They have been tested up to " + newestTested + ". Use no later version, or upgrade "
                        + "reactive-redis-lock.", null);
        if (needed) {
            refusals.add(finding);
        } else {
            AsyncLogger.LOG.error("{}", finding.getMessage());
        }
    }

    private Stream<Class<?>> dependentsOf(List<String> names) {
        return names.stream().map(beans::getDependentBeans).flatMap(Stream::of).filter(beans::containsBean)
                .map(name -> beans.getType(name, false)).filter(Objects::nonNull).map(ClassUtils::getUserClass);
    }
}
