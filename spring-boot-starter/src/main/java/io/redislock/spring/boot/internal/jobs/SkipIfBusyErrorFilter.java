package io.redislock.spring.boot.internal.jobs;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.micrometer.observation.Observation;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.function.Function;
import java.util.function.Predicate;
import reactor.util.context.ContextView;

/**
 * Decides which errors a method with {@code skipIfBusy} turns into an empty result. "Busy" always becomes one.
 * "Unavailable" normally stays an error, but a scheduled job passes on only one a minute, or Spring would log a stack
 * trace for every run.
 *
 * <p>That rate limit applies only if Spring's scheduler both calls the method and subscribes to its result, with
 * nothing but framework code in between. Application code or retry advice in between may need the errors for a fallback
 * or a retry. Only the call stack shows the difference.
 */
public final class SkipIfBusyErrorFilter {

    /** Micrometer's constant is repeated here, because its class needs an optional library. */
    private static final String OBSERVATION_CONTEXT_KEY = "micrometer.observation";

    private final boolean scheduled;
    private final PerSubjectThrottle errorRateLimit = new PerSubjectThrottle(TimeSource.SYSTEM,
            Duration.ofMinutes(1), 1);

    public SkipIfBusyErrorFilter(Method method) {
        this.scheduled = JobSchedule.isScheduled(method);
    }

    /**
     * Call this on the thread that calls the locked method, and apply the result on the thread that subscribes. Each
     * step inspects its own stack.
     */
    public Function<ContextView, Predicate<Throwable>> predicateFactory() {
        boolean calledByScheduler = scheduled && SchedulerStack.hasOnlyFrameworks();
        return context -> calledByScheduler && SchedulerStack.hasOnlyFrameworks()
                ? busy().or(unavailable().and(error -> trySuppressRepeatedError(error, context)))
                : busy();
    }

    private boolean trySuppressRepeatedError(Throwable error, ContextView context) {
        if (errorRateLimit.tryAcquire("")) {
            return false;
        }
        countRunAsFailed(error, context);
        return true;
    }

    /** Records a suppressed error in the scheduler's observation, so that its metrics count the run as failed. */
    static void countRunAsFailed(Throwable error, ContextView context) {
        context.<Observation>getOrEmpty(OBSERVATION_CONTEXT_KEY).ifPresent(execution -> execution.error(error));
    }
}
