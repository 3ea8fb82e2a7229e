package io.redislock.spring.boot.internal.jobs;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

import static io.redislock.spring.boot.internal.Findings.LOG;

/** Counts what becomes of one job's ticks on this instance, and logs what an operator must know. */
final class TickReporter {

    private final String job;
    private final JobEnvironment environment;
    private final PerSubjectThrottle oncePerMinute;
    private final AtomicBoolean warnedOfRival = new AtomicBoolean();

    TickReporter(TimeSource time, String job, JobEnvironment environment) {
        this.job = job;
        this.environment = environment;
        this.oncePerMinute = new PerSubjectThrottle(time, Duration.ofMinutes(1), 2);
        environment.addJob(job);
    }

    void reportStart() {
        environment.countStart(job);
    }

    /** @param stuck whether successive triggers keep mapping to this tick, so that their runs are skipped */
    void reportEnd(Tick tick, Instant due, boolean stuck, @Nullable String otherClaimant, ContextView context) {
        TickOutcome outcome = tick.outcome();
        if (outcome == TickOutcome.MISSED) {
            reportMiss(due, tick.obstacle(), context);
        }
        if (stuck) {
            logStuck(due);
        }
        if (otherClaimant != null) {
            warnOfRival(due, otherClaimant);
        }
        environment.count(nameToCount(otherClaimant),
                stuck && outcome == TickOutcome.ELSEWHERE ? TickOutcome.MISSED : outcome);
    }

    private void reportMiss(Instant due, @Nullable Throwable obstacle, ContextView context) {
        if (obstacle != null) {
            SkipIfBusyErrorFilter.countRunAsFailed(obstacle, context);
        }
        if (oncePerMinute.tryAcquire("missed")) {
            LOG.warn("This instance has missed the tick {} of the job {}: {}. Another instance may have run it, so "
                    + "check that before you repeat the run. Further misses are logged once a minute", due, job,
                    obstacle == null ? "no run was seen to begin in time. Either the instance that claimed the tick "
                            + "has stopped, or an aspect has skipped the job"
                            : obstacle.getMessage());
        }
    }

    private void logStuck(Instant due) {
        if (oncePerMinute.tryAcquire("stuck")) {
            LOG.error("The job {} is missing its runs, because at least three triggers in a row have counted as its "
                    + "tick {}, which runs only once. The scheduler probably reads the cron in another time zone "
                    + "than its clock reports. Set zone in @Scheduled. To run a job by hand, call the bean's method "
                    + "instead of its ScheduledTask. This is logged once a minute", job, due);
        }
    }

    private void warnOfRival(Instant due, String rival) {
        if (!warnedOfRival.getAndSet(true)) {
            LOG.warn("The job {}/{} has left its tick {} to {}, which has the same key. That is expected while a "
                    + "deployment renames the job or its application, or if both are meant to share it. Otherwise the "
                    + "two take each other's ticks: give each service its own redislock.key-prefix. {}",
                    environment.applicationName(), job, due, WireText.line(rival), KeyChange.WARNING);
        }
    }

    /**
     * Usually returns this job's name. While a deployment renames the job, a tick is counted under the name of the
     * method that claimed it. Otherwise this job would appear to have ticks but no successful run.
     */
    private String nameToCount(@Nullable String otherClaimant) {
        String application = environment.applicationName();
        return otherClaimant != null && !application.isEmpty() && otherClaimant.startsWith(application + "/")
                ? otherClaimant.substring(application.length() + 1) : job;
    }
}
