package io.redislock.spring.boot.internal.locked;

import io.redislock.LockOptions;
import java.time.Duration;
import java.util.Collections;
import java.util.List;

import org.springframework.scheduling.annotation.Scheduled;

/** Warns of lock options that make a {@link Scheduled} method run more or less often than intended. */
final class ScheduledJobWarnings {

    private ScheduledJobWarnings() {
    }

    static Duration minimumHold(LockOptions options) {
        return Collections.max(List.of(options.holdAtLeast(), options.holdAfter()));
    }

    /**
     * A job is assumed to be meant to run once per trigger if it has a minimum hold ({@code atLeast} or
     * {@code holdAfter}), or if it has a cron expression and no read lock. Other jobs get no warning, because a job
     * that polls may well be meant to run on one instance after another.
     */
    static void warnIfOtherInstancesRerun(JobSchedule schedule, boolean skipIfBusy, LockOptions options,
            LockedMethodWarnings warnings) {
        Duration hold = minimumHold(options);
        boolean waitsForHolder = options.waitAtMost()
                .map(wait -> !wait.isZero() && (!skipIfBusy || wait.compareTo(hold) >= 0)).orElse(true);
        if (!waitsForHolder || !schedule.mayBeActive()) {
            return;
        }
        if (!hold.isZero()) {
            warnings.warnUnlessSuppressed(LockedMethodWarnings.REPEATED_JOB,
                    "the job has a minimum hold, but the other instances wait for "
                    + "its lock, so they run it again or fail as busy", "Set skipIfBusy = true, and no waitAtMost.");
        } else if (!options.isReadLock() && schedule.hasCron()) {
            warnings.warnUnlessSuppressed(LockedMethodWarnings.REPEATED_JOB,
                    "the other instances wait for the lock of this cron job, so "
                    + "each of them runs it in turn", "To run it once, set skipIfBusy = true and no waitAtMost, and "
                    + "set atLeast to half the job's period.");
        }
    }

    /**
     * A minimum hold that equals the period already skips the next run, because the lock is acquired slightly after the
     * trigger.
     */
    static void warnIfHoldCoversPeriod(JobSchedule schedule, LockOptions options, LockedMethodWarnings warnings) {
        boolean holdAfterIsLonger = options.holdAfter().compareTo(options.holdAtLeast()) > 0;
        String attributeName = holdAfterIsLonger ? "holdAfter" : "atLeast";
        Duration hold = holdAfterIsLonger ? options.holdAfter() : options.holdAtLeast();
        schedule.shortestPeriod(hold)
                .ifPresent(period -> warnings.warnOnce(
                        attributeName + " is not shorter than the period of @Scheduled, " + period
                                + ", so runs are skipped",
                        "With cron, choose half that period. "
                                + "Otherwise keep " + attributeName + " and use @Scheduled(fixedDelay = 1000)."));
    }
}
