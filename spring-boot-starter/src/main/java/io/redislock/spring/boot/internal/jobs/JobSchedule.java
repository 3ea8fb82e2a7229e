package io.redislock.spring.boot.internal.jobs;

import static org.springframework.core.annotation.AnnotatedElementUtils.getMergedRepeatableAnnotations;

import java.lang.reflect.Method;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.Schedules;
import org.springframework.scheduling.support.CronExpression;
import org.springframework.util.StringUtils;

/** When a {@link Scheduled} method is triggered. A disabled cron does not count. */
public final class JobSchedule {

    /** The date is arbitrary, but fixed, so that a finding does not depend on when the application starts. */
    private static final Instant SAMPLE_START = Instant.parse("2024-01-01T00:00:00Z");
    private static final int SAMPLE_SIZE = 50;
    private static final Duration LONGEST_SEARCH = Duration.ofDays(100 * 365);

    private final List<Cron> crons = new ArrayList<>();
    private final List<String> cronsAsWritten = new ArrayList<>();
    private final List<Duration> rates = new ArrayList<>();
    /** Whether a trigger counts from the application's start or from the last run, and so can come at any time. */
    private boolean drifts;
    /**
     * Whether a trigger could not be parsed. It is either SpEL, which may disable the trigger, or a mistake that Spring
     * will report.
     */
    private boolean unreadable;
    /** Whether a cron is a SpEL expression that does not mention the disabled value, and so is assumed to be active. */
    private boolean computesCron;
    /** Whether a cron is a SpEL expression that chooses between a schedule and none. */
    private boolean maySwitchCronOn;

    /** Uses the system's clock, because the checks at startup have no scheduler to ask yet. */
    public JobSchedule(Method method, UnaryOperator<String> placeholders) {
        this(method, placeholders, qualifier -> Clock.systemDefaultZone());
    }

    /** @param clocks maps a scheduler's qualifier to its clock. It is not called until a tick is computed. */
    JobSchedule(Method method, UnaryOperator<String> placeholders, Function<String, Clock> clocks) {
        for (Scheduled trigger : getMergedRepeatableAnnotations(method, Scheduled.class, Schedules.class)) {
            try {
                add(trigger, placeholders, () -> clocks.apply(trigger.scheduler()));
            } catch (IllegalArgumentException expressionOrMistake) {
                unreadable = true;
            }
        }
    }

    public static boolean isScheduled(Method method) {
        return MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY).isPresent(Scheduled.class);
    }

    private void add(Scheduled trigger, UnaryOperator<String> placeholders, Supplier<Clock> clock) {
        String cron = placeholders.apply(trigger.cron());
        boolean mayBeDisabled = cron.contains("'-'") || cron.contains("CRON_DISABLED");
        computesCron |= cron.contains("#{") && !mayBeDisabled;
        maySwitchCronOn |= cron.contains("#{") && mayBeDisabled && cron.contains("?");
        if (cron.isEmpty()) {
            drifts = true;
            String rate = trigger.fixedRate() > 0 ? Long.toString(trigger.fixedRate())
                    : placeholders.apply(trigger.fixedRateString());
            if (!rate.isEmpty()) {
                rates.add(DurationStyle.detectAndParse(rate, trigger.timeUnit().toChronoUnit()));
            }
        } else if (!cron.equals(Scheduled.CRON_DISABLED)) {
            String zone = placeholders.apply(trigger.zone());
            crons.add(new Cron(CronExpression.parse(cron), zoneOf(zone), clock));
            cronsAsWritten.add((cron + " " + zone).strip().replaceAll(" +", " "));
        }
    }

    private @Nullable ZoneId zoneOf(String name) {
        boolean expression = name.contains("#{");
        unreadable |= expression;
        return name.isBlank() || expression ? null : StringUtils.parseTimeZoneString(name).toZoneId();
    }

    public boolean hasCron() {
        return computesCron || !crons.isEmpty();
    }

    boolean mayHaveCron() {
        return maySwitchCronOn || hasCron();
    }

    boolean hasOnlyCrons() {
        return !crons.isEmpty() && !drifts && !unreadable;
    }

    boolean hasOneCron() {
        return crons.size() == 1;
    }

    boolean hasCronAndOtherTrigger() {
        return drifts && hasCron();
    }

    /** Tells apart jobs that share a key. It is part of their claims' keys, so it must never change. */
    String fingerprint() {
        return Integer.toHexString(cronsAsWritten.stream().sorted().toList().hashCode());
    }

    /** The current time on the clock of the first cron's scheduler. */
    Instant now() {
        return crons.get(0).clock.get().instant();
    }

    @Nullable Instant tickAfter(Instant time) {
        return crons.stream().map(cron -> cron.expression.next(time.atZone(cron.zone()))).filter(Objects::nonNull)
                .map(ZonedDateTime::toInstant).min(Comparator.naturalOrder()).orElse(null);
    }

    /**
     * Returns the last tick up to that time. {@code CronExpression} only finds the next tick, so this looks back in
     * doubling steps, and then bisects.
     */
    @Nullable Instant tickUpTo(Instant time) {
        Instant tick = null;
        long seconds = 1;
        for (; tick == null && seconds < LONGEST_SEARCH.toSeconds(); seconds *= 2) {
            tick = firstTickBetween(time.minusSeconds(seconds), time);
        }
        for (; tick != null && seconds > 0; seconds /= 2) {
            tick = Objects.requireNonNullElse(firstTickBetween(tick.plusSeconds(seconds - 1), time), tick);
        }
        return tick;
    }

    private @Nullable Instant firstTickBetween(Instant after, Instant upTo) {
        Instant tick = tickAfter(after);
        return tick == null || tick.isAfter(upTo) ? null : tick;
    }

    boolean isActive() {
        return drifts || hasCron();
    }

    boolean mayBeActive() {
        return unreadable || isActive();
    }

    /** The shortest time between two runs, if it is within the limit. A fixed delay has no period. */
    Optional<Duration> shortestPeriod(Duration limit) {
        return Stream.concat(rates.stream().filter(rate -> rate.compareTo(limit) <= 0), gapsTo(this, limit, 0))
                .min(Comparator.naturalOrder());
    }

    boolean isReadable() {
        return !unreadable;
    }

    /** Whether this job may be triggered together with the other, or within the given time after it. */
    boolean mayFollow(JobSchedule other, Duration within) {
        return unreadable || other.unreadable || drifts || other.drifts
                || other.gapsTo(this, within, 1).findAny().isPresent();
    }

    /** With a {@code headStartNanos} of 1, a run at the same instant counts as the next. */
    private Stream<Duration> gapsTo(JobSchedule later, Duration limit, int headStartNanos) {
        return crons.stream().flatMap(from ->
                later.crons.stream().flatMap(to -> from.shortestGapTo(to, limit, headStartNanos).stream()));
    }

    private record Cron(CronExpression expression, @Nullable ZoneId ownZone, Supplier<Clock> clock) {

        ZoneId zone() {
            return ownZone == null ? clock.get().getZone() : ownZone;
        }

        /** Skips the runs that cannot give a shorter gap. Otherwise a frequent cron would use up the sample. */
        Optional<Duration> shortestGapTo(Cron other, Duration limit, int headStartNanos) {
            Duration shortest = null;
            Instant run = next(SAMPLE_START);
            for (int count = 0; count < SAMPLE_SIZE && run != null; count++) {
                Instant following = other.next(run.minusNanos(headStartNanos));
                if (following == null) {
                    break;
                }
                Duration gap = Duration.between(run, following);
                boolean shorter = gap.compareTo(shortest == null ? limit : shortest) <= 0;
                shortest = shorter ? gap : shortest;
                run = next(shorter ? run : following.minus(shortest == null ? limit : shortest).minusNanos(1));
            }
            return Optional.ofNullable(shortest);
        }

        /** The offset is fixed, so that daylight saving time causes no finding. */
        private @Nullable Instant next(Instant after) {
            OffsetDateTime run = expression.next(after.atOffset(zone().getRules().getOffset(SAMPLE_START)));
            return run == null ? null : run.toInstant();
        }
    }
}
