package io.redislock.spring.boot.internal.locked;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.micrometer.observation.Observation;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import reactor.util.context.ContextView;

/**
 * Decides which errors a method with {@code skipIfBusy} turns into an empty result:
 * <ul>
 * <li>"The lock is busy" always becomes an empty result.
 * <li>"Redis is unavailable" normally stays an error. In a scheduled job, however, only one such error a minute is
 *     passed on, and the rest become empty results. Otherwise Spring would log a stack trace for every run, perhaps
 *     every second.
 * </ul>
 */
final class BusyOrUnavailableErrorSuppressor {

    private static final Pattern SCHEDULER_CLASS_NAME = Pattern.compile(".*\\.ScheduledAnnotationReactiveSupport.*");
    private static final Pattern FRAMEWORK_CLASS_NAME = Pattern.compile("(java|jdk|kotlinx?|reactor|io\\.micrometer"
            + "|org\\.springframework(?!\\.retry\\.|\\.resilience\\..*Retry)"
            + "|io\\.redislock\\.(spring\\.boot|reactor)\\.internal)\\..*|.*\\$\\$SpringCGLIB.*");
    /**
     * The key under which Micrometer stores the current observation in a Reactor context. The value is repeated here
     * because Micrometer's class with this constant needs an optional library.
     */
    private static final String OBSERVATION_CONTEXT_KEY = "micrometer.observation";

    private final boolean scheduled;
    private final PerSubjectThrottle errorRateLimit = new PerSubjectThrottle(TimeSource.SYSTEM,
            Duration.ofMinutes(1), 1);

    BusyOrUnavailableErrorSuppressor(Method method) {
        this.scheduled = ScheduledJobLockOptionWarnings.isScheduled(method);
    }

    /**
     * Returns a factory for the predicate that selects which errors of a locked method become an empty result.
     *
     * <p>The predicate hides more errors if Spring's {@code @Scheduled} support both calls the locked method and
     * subscribes to its result. Only the call stack shows this, so the stack is inspected twice:
     * <ol>
     * <li>This method checks the caller. Call it on the thread that calls the locked method.
     * <li>The factory checks the subscriber. Apply it on the thread that subscribes.
     * </ol>
     */
    Function<ContextView, Predicate<Throwable>> createSuppressedErrorPredicateFactory() {
        boolean calledByScheduler = scheduled && isCalledByScheduler();
        // Spring's scheduler would merely log repeated "Redis is unavailable" errors, so they can be hidden from it.
        // Any other caller or subscriber may need them to trigger a fallback or a retry.
        return context -> calledByScheduler && isCalledByScheduler()
                ? busy().or(unavailable().and(error -> trySuppressRepeatedError(error, context)))
                : busy();
    }

    private boolean trySuppressRepeatedError(Throwable error, ContextView context) {
        if (errorRateLimit.tryAcquire("")) {
            return false;
        }
        // Record the suppressed error in Micrometer, so that the scheduler's meters still count the run as failed.
        context.<Observation>getOrEmpty(OBSERVATION_CONTEXT_KEY).ifPresent(execution -> execution.error(error));
        return true;
    }

    /**
     * Returns whether the call stack leads to Spring's scheduler through framework code only. Application code or
     * Spring's retry advice in between gives false, because such code may need to see the job's errors.
     */
    private static boolean isCalledByScheduler() {
        return StackWalker.getInstance(StackWalker.Option.SHOW_HIDDEN_FRAMES).walk(frames -> frames
                .map(StackWalker.StackFrame::getClassName).takeWhile(FRAMEWORK_CLASS_NAME.asMatchPredicate())
                .anyMatch(SCHEDULER_CLASS_NAME.asMatchPredicate()));
    }
}
