package io.redislock.spring.boot.internal.locked;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.micrometer.observation.Observation;
import io.redislock.reactor.internal.time.RateLimit;
import io.redislock.reactor.internal.time.Time;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import reactor.util.context.ContextView;

/**
 * Decides which errors a method with {@code skipIfBusy} completes empty for. Besides a busy lock, these are the repeats
 * of a missed run: a job may ask every second, and Spring logs each failure with its stack trace. A hidden error is
 * still given to the scheduler's observation, so that its meters count the run as failed.
 *
 * <p>Only the scheduler can do without the error, and only the stack tells that it is the receiver. It must have made
 * the call, or another job is the caller and may have a fallback. It must have subscribed too, or this is a retry.
 * And no advice that acts on errors may stand in between, so Spring's retries do not count as part of the framework.
 */
final class Skipping {

    private static final Pattern SCHEDULER = Pattern.compile(".*\\.ScheduledAnnotationReactiveSupport.*");
    private static final Pattern FRAMEWORK = Pattern.compile("(java|jdk|kotlinx?|reactor|io\\.micrometer"
            + "|org\\.springframework(?!\\.retry\\.|\\.resilience\\..*Retry)"
            + "|io\\.redislock\\.(spring\\.boot|reactor)\\.internal)\\..*|.*\\$\\$SpringCGLIB.*");
    /** Micrometer's key in a Reactor context. The class with its constant needs an optional library. */
    private static final String OBSERVATION = "micrometer.observation";

    private final boolean scheduled;
    private final RateLimit reports = new RateLimit(Time.SYSTEM, Duration.ofMinutes(1), 1);

    Skipping(Method method) {
        this.scheduled = JobPeriod.isScheduled(method);
    }

    /** To be asked during the call. The result is applied to the context of each subscription. */
    Function<ContextView, Predicate<Throwable>> skipped() {
        boolean triggered = scheduled && isUnderScheduler();
        return run -> triggered && isUnderScheduler() ? busy().or(unavailable().and(missed -> hides(missed, run)))
                : busy();
    }

    private boolean hides(Throwable missed, ContextView run) {
        if (reports.allows("")) {
            return false;
        }
        run.<Observation>getOrEmpty(OBSERVATION).ifPresent(execution -> execution.error(missed));
        return true;
    }

    private static boolean isUnderScheduler() {
        return StackWalker.getInstance(StackWalker.Option.SHOW_HIDDEN_FRAMES).walk(frames -> frames
                .map(StackWalker.StackFrame::getClassName).takeWhile(FRAMEWORK.asMatchPredicate())
                .anyMatch(SCHEDULER.asMatchPredicate()));
    }
}
