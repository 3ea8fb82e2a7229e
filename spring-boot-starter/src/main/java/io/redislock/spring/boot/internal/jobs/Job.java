package io.redislock.spring.boot.internal.jobs;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.core.KotlinDetector;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;

/**
 * A locked method as a job, with the checks for options that make it run more or less often than intended.
 *
 * @param keys the lock keys that do not depend on arguments, as resolved at startup
 * @param mayBeEmpty whether the return type allows a run to be skipped
 */
public record Job(Method method, Locked locked, JobSchedule schedule, List<String> keys, LockOptions options,
        boolean mayBeEmpty, Findings findings) {

    private static final String SPRING_RETRYABLE = "org.springframework.resilience.annotation.Retryable";
    private static final String RESILIENCE4J_RETRY = "io.github.resilience4j.retry.annotation.Retry";
    private static final List<Class<?>> ONLY_UNAVAILABLE = List.of(LockUnavailableException.class);

    Duration minimumHold() {
        return Durations.max(options.holdAtLeast(), options.holdAfter());
    }

    /**
     * Whether the options ask for one run for each tick. The job claims ticks only if {@link JobSchedule#hasOnlyCrons}
     * is true as well.
     */
    boolean wantsTicks() {
        return (locked.atLeast() + locked.holdAfter()).isEmpty() && !sharesItsLock() && mayBeEmpty
                && !findings.isSuppressed(Mistake.REPEATED_JOB);
    }

    /** Whether both would claim the same ticks, so that only one of them would run. */
    boolean sharesTicksWith(Job other) {
        return wantsTicks() && other.wantsTicks() && schedule.hasOnlyCrons() && other.schedule.hasOnlyCrons()
                && CronTicks.claimPrefix(keys, schedule).equals(CronTicks.claimPrefix(other.keys, other.schedule));
    }

    boolean sharesItsLock() {
        return options.isReadLock() || options.permits().orElse(1) > 1;
    }

    /**
     * A job is assumed to be meant to run once per trigger if it has a minimum hold, or a cron and an exclusive lock.
     * A job that polls may well be meant to run on one instance after another.
     */
    public void checkOtherInstancesSkip() {
        Duration hold = minimumHold();
        Duration wait = options.waitAtMost().orElse(hold);
        // A property that sets the hold to zero, as for a test, is deliberate.
        boolean turnedOff = locked.skipIfBusy() && (locked.atLeast() + locked.holdAfter()).contains("${");
        boolean repeats = hold.isZero() && schedule.mayHaveCron() && !sharesItsLock() && !turnedOff;
        if (schedule.hasCronAndOtherTrigger() && (repeats || !hold.isZero())) {
            findings.report(Mistake.REPEATED_JOB, "the job has a cron beside another kind of trigger, so "
                    + (repeats ? "its runs cannot be told apart" : "the minimum hold of one skips a run of the other"),
                    "Keep the cron here, with a plain @Locked(key). To run the job at startup too, add a method with "
                            + "@Scheduled(initialDelay = 0) and the same @Locked, which returns " + method.getName()
                            + "().");
        } else if (hold.isZero()) {
            if (repeats && !(wantsTicks() && schedule.hasOnlyCrons())) {
                reportUnclaimedTicks();
            }
        } else if (schedule.mayBeActive() && !wait.isZero() && (!locked.skipIfBusy() || wait.compareTo(hold) >= 0)) {
            findings.report(Mistake.REPEATED_JOB, schedule.isActive() && wait.compareTo(hold) >= 0,
                    "the job has a minimum hold, but the other instances wait for its lock, so they run it again or "
                            + "fail as busy", (schedule.hasOnlyCrons() ? "Remove the hold, which a cron job does not "
                                    + "need. Or set" : "Set") + " skipIfBusy = true, and no waitAtMost.");
        }
    }

    private void reportUnclaimedTicks() {
        String remedy = !schedule.isReadable() ? "Write the cron and its zone as text or as ${placeholders}, and not "
                + "as #{expressions}." : !mayBeEmpty ? "Return a type that may be empty."
                        : "Remove atLeast and holdAfter.";
        findings.report(Mistake.REPEATED_JOB, schedule.hasCron(), "this cron job cannot claim its ticks and has no "
                + "minimum hold, so each instance that finds the lock free runs it again", remedy);
    }

    /** A hold that equals the period already skips the next run, because the lock is acquired after the trigger. */
    public void checkHoldEndsWithinPeriod() {
        String attribute = options.holdAfter().compareTo(options.holdAtLeast()) > 0 ? "holdAfter" : "atLeast";
        if (locked.skipIfBusy() && !minimumHold().isZero()) {
            schedule.shortestPeriod(minimumHold()).ifPresent(period -> findings.report(Mistake.SKIPPED_RUNS,
                    attribute + " is not shorter than the period of @Scheduled, " + period + ", so runs are skipped",
                    "With cron, remove it and skipIfBusy. Otherwise keep " + attribute
                            + " and use @Scheduled(fixedDelay = 1000)."));
        }
    }

    /**
     * Whether this job may skip a run because the other job's minimum hold still blocks a common key when this job's
     * wait ends.
     */
    boolean isSkippedBy(Job other) {
        Duration uncovered = other.minimumHold().minus(options.waitAtMost().orElse(other.minimumHold()));
        return locked.skipIfBusy() && !(sharesItsLock() && other.sharesItsLock())
                && uncovered.compareTo(Duration.ZERO) > 0 && schedule.mayFollow(other.schedule, uncovered);
    }

    /**
     * Finds a retry annotation on a method that has {@code skipIfBusy} and a minimum hold. The annotation of
     * spring-retry is harmless: it retries only thrown exceptions, and a locked method fails through its publisher. The
     * other retry annotations are harmless on a suspending function, where they too retry only thrown exceptions.
     *
     * <p>This runs for each class, because a subclass that shares the method may add the retry annotation.
     */
    public void checkRetryIsNotSkipped(Class<?> beanClass) {
        if (!locked.skipIfBusy() || minimumHold().isZero() || KotlinDetector.isSuspendingFunction(method)) {
            return;
        }
        boolean retryable = hasUnrestrictedRetryable(method, beanClass);
        if (retryable || hasResilience4jRetry(method)) {
            findings.report(Mistake.SKIPPED_RETRY, "a failure may be hidden, because atLeast or holdAfter keeps "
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
