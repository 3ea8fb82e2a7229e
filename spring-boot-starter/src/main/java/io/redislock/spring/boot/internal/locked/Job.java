package io.redislock.spring.boot.internal.locked;

import io.redislock.LockOptions;
import io.redislock.spring.boot.Locked;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Collections;
import java.util.List;

/**
 * A locked method as a job, with the checks for options that make it run more or less often than intended.
 *
 * @param keys those that do not depend on arguments
 */
record Job(Method method, Locked locked, JobSchedule schedule, List<String> keys, LockOptions options,
        Findings findings) {

    /** A cron for the 29th of February has the longest period. */
    private static final Duration LONGEST_PERIOD = Duration.ofDays(4 * 366);

    Duration minimumHold() {
        return Collections.max(List.of(options.holdAtLeast(), options.holdAfter()));
    }

    boolean sharesItsLock() {
        return options.isReadLock() || options.permits().orElse(1) > 1;
    }

    /**
     * A job is assumed to be meant to run once per trigger if it has a minimum hold, or a cron and an exclusive lock.
     * A job that polls may well be meant to run on one instance after another.
     */
    void checkOtherInstancesSkip() {
        Duration hold = minimumHold();
        Duration wait = options.waitAtMost().orElse(hold);
        if (hold.isZero()) {
            // A property that sets the hold to zero, as for a test, is deliberate.
            boolean turnedOff = locked.skipIfBusy() && (locked.atLeast() + locked.holdAfter()).contains("${");
            if (schedule.hasCron() && !sharesItsLock() && !turnedOff) {
                findings.report(Mistake.REPEATED_JOB, "this cron job has no minimum hold, so each instance that finds "
                        + "the lock free runs it again", "To run it once, set skipIfBusy = true, no waitAtMost, and a "
                        + "hold of half its period" + schedule.shortestPeriod(LONGEST_PERIOD)
                                .map(period -> ": atLeast = \"" + halfOf(period) + "\".").orElse(" in atLeast."));
            }
        } else if (schedule.mayBeActive() && !wait.isZero() && (!locked.skipIfBusy() || wait.compareTo(hold) >= 0)) {
            findings.report(Mistake.REPEATED_JOB, schedule.isActive() && wait.compareTo(hold) >= 0,
                    "the job has a minimum hold, but the other instances wait for its lock, so they run it again or "
                            + "fail as busy", "Set skipIfBusy = true, and no waitAtMost.");
        }
    }

    private static String halfOf(Duration period) {
        long millis = period.toMillis() / 2;
        return millis % 3_600_000 == 0 ? millis / 3_600_000 + "h" : millis % 60_000 == 0 ? millis / 60_000 + "m"
                : millis % 1000 == 0 ? millis / 1000 + "s" : millis + "ms";
    }

    /** A hold that equals the period already skips the next run, because the lock is acquired after the trigger. */
    void checkHoldEndsWithinPeriod() {
        String attribute = options.holdAfter().compareTo(options.holdAtLeast()) > 0 ? "holdAfter" : "atLeast";
        if (locked.skipIfBusy() && !minimumHold().isZero()) {
            schedule.shortestPeriod(minimumHold()).ifPresent(period -> findings.report(Mistake.SKIPPED_RUNS,
                    attribute + " is not shorter than the period of @Scheduled, " + period + ", so runs are skipped",
                    "With cron, choose half that period. Otherwise keep " + attribute
                            + " and use @Scheduled(fixedDelay = 1000)."));
        }
    }

    /** Whether the other job's minimum hold on a common key outlasts a trigger of this job and its wait. */
    boolean isSkippedBy(Job other) {
        Duration uncovered = other.minimumHold().minus(options.waitAtMost().orElse(other.minimumHold()));
        return locked.skipIfBusy() && !(sharesItsLock() && other.sharesItsLock())
                && uncovered.compareTo(Duration.ZERO) > 0 && schedule.mayFollow(other.schedule, uncovered);
    }
}
