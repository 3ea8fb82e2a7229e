package io.redislock.spring.boot.internal.locked;

import io.redislock.LockOptions;
import java.lang.reflect.Method;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

import org.jspecify.annotations.Nullable;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.Schedules;
import org.springframework.scheduling.support.CronExpression;
import org.springframework.util.StringUtils;

/** Warns of lock options that make a {@link Scheduled} method run more or less often than intended. */
final class ScheduledJobWarnings {

    /** The date is arbitrary, but fixed, so that the warning does not depend on when the application starts. */
    private static final Instant CRON_SAMPLE_START = Instant.parse("2024-01-01T00:00:00Z");
    private static final int CRON_SAMPLE_SIZE = 16;

    private ScheduledJobWarnings() {
    }

    static boolean isScheduled(Method method) {
        return MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY).isPresent(Scheduled.class);
    }

    /** Returns whether the method has a schedule other than the disabled cron. */
    static boolean hasActiveSchedule(Method method, UnaryOperator<String> placeholders) {
        try {
            return findScheduledAnnotations(method)
                    .anyMatch(schedule -> !placeholders.apply(schedule.cron()).equals(Scheduled.CRON_DISABLED));
        } catch (IllegalArgumentException unresolved) {
            // Spring reports the unresolved placeholder itself when it schedules the job.
            return false;
        }
    }

    static Duration minimumHold(LockOptions options) {
        return Collections.max(List.of(options.holdAtLeast(), options.holdAfter()));
    }

    /**
     * A job is assumed to be meant to run once per trigger if it has a minimum hold ({@code atLeast} or
     * {@code holdAfter}), or if it has a cron expression and no read lock. Other jobs get no warning, because a job
     * that polls may well be meant to run on one instance after another.
     */
    static void warnIfOtherInstancesRerun(Method method, boolean skipIfBusy, LockOptions options,
            UnaryOperator<String> placeholders, LockedMethodWarnings warnings) {
        Duration hold = minimumHold(options);
        boolean waitsForHolder = options.waitAtMost()
                .map(wait -> !wait.isZero() && (!skipIfBusy || wait.compareTo(hold) >= 0)).orElse(true);
        if (!waitsForHolder || !isScheduled(method)) {
            return;
        }
        if (!hold.isZero()) {
            warnings.warnUnlessSuppressed(LockedMethodWarnings.REPEATED_JOB,
                    "the job has a minimum hold, but the other instances wait for "
                    + "its lock, so they run it again or fail as busy", "Set skipIfBusy = true, and no waitAtMost.");
        } else if (!options.isReadLock()
                && findScheduledAnnotations(method).anyMatch(schedule -> hasValidCron(schedule, placeholders))) {
            warnings.warnUnlessSuppressed(LockedMethodWarnings.REPEATED_JOB,
                    "the other instances wait for the lock of this cron job, so "
                    + "each of them runs it in turn", "To run it once, set skipIfBusy = true and no waitAtMost, and "
                    + "set atLeast to half the job's period.");
        }
    }

    private static Stream<Scheduled> findScheduledAnnotations(Method method) {
        return AnnotatedElementUtils.getMergedRepeatableAnnotations(method, Scheduled.class, Schedules.class).stream();
    }

    /** The result is false for a disabled cron, and for a SpEL expression, which might disable the job. */
    private static boolean hasValidCron(Scheduled schedule, UnaryOperator<String> placeholders) {
        try {
            return CronExpression.isValidExpression(placeholders.apply(schedule.cron()));
        } catch (IllegalArgumentException unresolved) {
            // Spring reports the unresolved placeholder itself when it schedules the job.
            return false;
        }
    }

    /**
     * A minimum hold that equals the period already skips the next run, because the lock is acquired slightly after the
     * trigger.
     */
    static void warnIfHoldCoversPeriod(
            Method method, LockOptions options, UnaryOperator<String> placeholders, LockedMethodWarnings warnings) {
        boolean holdAfterIsLonger = options.holdAfter().compareTo(options.holdAtLeast()) > 0;
        String attributeName = holdAfterIsLonger ? "holdAfter" : "atLeast";
        Duration hold = holdAfterIsLonger ? options.holdAfter() : options.holdAtLeast();
        Stream.concat(findScheduledAnnotations(method).flatMap(schedule -> fixedRate(schedule, placeholders)),
                        sampleCronIntervals(method, hold, placeholders))
                .min(Comparator.naturalOrder())
                .filter(period -> hold.compareTo(period) >= 0)
                .ifPresent(period -> warnings.warnOnce(
                        attributeName + " is not shorter than the period of @Scheduled, " + period
                                + ", so runs are skipped",
                        "With cron, choose half that period. "
                                + "Otherwise keep " + attributeName + " and use @Scheduled(fixedDelay = 1000)."));
    }

    /** The stream is empty for a fixed delay, which counts from the end of a run and so has no fixed period. */
    private static Stream<Duration> fixedRate(Scheduled schedule, UnaryOperator<String> placeholders) {
        try {
            String rate = schedule.fixedRate() > 0 ? Long.toString(schedule.fixedRate()) : schedule.fixedRateString();
            return rate.isEmpty() ? Stream.empty() : Stream.of(
                    DurationStyle.detectAndParse(placeholders.apply(rate), schedule.timeUnit().toChronoUnit()));
        } catch (IllegalArgumentException unreadable) {
            // The rate is a SpEL expression, or has a mistake that Spring reports itself.
            return Stream.empty();
        }
    }

    /**
     * The crons of one method share its lock, so the gaps are those between the runs of all of them. Each cron has its
     * own sample, or a frequent one would crowd out a rare one.
     */
    private static Stream<Duration> sampleCronIntervals(Method method, Duration hold,
            UnaryOperator<String> placeholders) {
        List<Cron> crons = findScheduledAnnotations(method).filter(schedule -> hasValidCron(schedule, placeholders))
                .map(schedule -> Cron.of(schedule, placeholders)).toList();
        Stream.Builder<Duration> gaps = Stream.builder();
        for (Cron cron : crons) {
            Instant run = cron.next(CRON_SAMPLE_START);
            for (int count = 0; count < CRON_SAMPLE_SIZE && run != null; count++) {
                for (Cron other : crons) {
                    addGap(gaps, run, other.next(run));
                    if (other != cron) {
                        addGap(gaps, other.next(run.minus(hold).minusSeconds(1)), run);
                    }
                }
                run = cron.next(run);
            }
        }
        return gaps.build();
    }

    private static void addGap(Stream.Builder<Duration> gaps, @Nullable Instant earlier, @Nullable Instant later) {
        if (earlier != null && later != null && earlier.isBefore(later)) {
            gaps.add(Duration.between(earlier, later));
        }
    }

    /** The offset is fixed, so that daylight saving time draws no warning. */
    private record Cron(CronExpression expression, ZoneOffset offset) {

        static Cron of(Scheduled schedule, UnaryOperator<String> placeholders) {
            return new Cron(CronExpression.parse(placeholders.apply(schedule.cron())),
                    zoneOf(schedule, placeholders).getRules().getOffset(CRON_SAMPLE_START));
        }

        @Nullable Instant next(Instant after) {
            OffsetDateTime run = expression.next(after.atOffset(offset));
            return run == null ? null : run.toInstant();
        }

        private static ZoneId zoneOf(Scheduled schedule, UnaryOperator<String> placeholders) {
            try {
                return StringUtils.parseTimeZoneString(placeholders.apply(schedule.zone())).toZoneId();
            } catch (IllegalArgumentException emptyOrUnreadable) {
                return ZoneId.systemDefault();
            }
        }
    }
}
