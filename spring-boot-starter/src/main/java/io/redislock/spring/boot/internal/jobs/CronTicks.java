package io.redislock.spring.boot.internal.jobs;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.holding.DrainHold;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.Method;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

import static io.redislock.spring.boot.internal.Findings.LOG;

/**
 * Lets one instance run each tick of a cron job, and reports the outcome. The instances compete for a {@link Claim},
 * and the winner then takes the job's lock. A minimum hold on that lock could not do this, because it knows only how
 * long ago a run began, and not what it was for.
 *
 * <p>The clock names the tick, so a late trigger finds the claim, and nothing has to be remembered. One key of the
 * claim is also named after the cron's text, and one after the application and the method, so a deployment may change
 * either. These names are stored data.
 */
public final class CronTicks {

    /** What the job's lock is taken with at present. */
    public record Terms(ReactiveRedisLocks locks, List<String> keys, LockOptions options) {
    }

    /** A timer can fire before its tick if the clock has been set back, by this much or a tenth of the period. */
    private static final Duration EARLIEST = Duration.ofMinutes(1);
    private static final int EARLY_PART_OF_PERIOD = 10;
    private static final TimeSource TIME = TimeSource.SYSTEM;

    private final Method method;
    private final String name;
    private final boolean skipIfBusy;
    private final JobSchedule schedule;
    private final JobEnvironment environment;
    private final PerSubjectThrottle missedWarnings = new PerSubjectThrottle(TIME, Duration.ofMinutes(1), 1);
    private final AtomicBoolean warnedOfRival = new AtomicBoolean();

    private volatile boolean calledByScheduler;

    private CronTicks(Job job, JobSchedule schedule, JobEnvironment environment) {
        this.method = job.method();
        this.name = ClassUtils.getQualifiedMethodName(method);
        this.skipIfBusy = job.locked().skipIfBusy();
        this.schedule = schedule;
        this.environment = environment;
        environment.addJob(name);
    }

    /** Reads the schedule anew. Returns {@code null} if the job claims no ticks. */
    public static @Nullable CronTicks of(Job job, JobEnvironment environment) {
        JobSchedule schedule = new JobSchedule(job.method(), environment::resolve, environment::clockOf);
        return job.wantsTicks() && schedule.hasOnlyCrons() ? new CronTicks(job, schedule, environment) : null;
    }

    static String claimPrefix(List<String> keys, JobSchedule schedule) {
        return claimPrefix(keys, schedule.fingerprint());
    }

    private static String claimPrefix(List<String> keys, String job) {
        return keys.stream().sorted().collect(Collectors.joining(",")) + ":tick:" + job + ":";
    }

    /** Call this once the scheduler has the bean. It calls a method that does not suspend at that moment. */
    public void requireCallByScheduler(Findings findings) {
        if (!calledByScheduler && !KotlinDetector.isSuspendingFunction(method)) {
            findings.report(Mistake.REPEATED_JOB, "a further proxy around the bean defers the scheduler's call, so the "
                    + "job cannot claim its ticks", "Move the job to a bean without that proxy, or set skipIfBusy = "
                    + "true and an atLeast of half its period.");
        }
    }

    /** Returns a publisher to which each subscription is a trigger. */
    Flux<Object> trigger(Mono<Terms> terms, Function<Tick, Flux<Object>> job) {
        calledByScheduler = true;
        return Flux.deferContextual(context -> terms.flatMapMany(present -> runTick(present, job, context)));
    }

    private Flux<Object> runTick(Terms terms, Function<Tick, Flux<Object>> job, ContextView context) {
        Instant now = schedule.now();
        Instant due = tickAt(schedule, now);
        DrainHold drain = new DrainHold();
        String claimant = environment.applicationName() + "/" + name;
        // Like an owner value, the ID needs a secure generator. That may block, so this runs on the scheduler's thread.
        Claim claim = new Claim(TIME, terms.locks,
                List.of(claimPrefix(terms.keys, schedule) + due, claimPrefix(terms.keys, claimant) + due),
                UUID.randomUUID(), claimant, Context.of(context).put(DrainHold.class, drain));
        TickTimes times = new TickTimes(TIME, WaitBudget.totalWait(terms.options),
                Duration.between(now, Objects.requireNonNullElse(schedule.tickAfter(due), due)),
                () -> environment.isClosed() || drain.hasDrainBegun());
        Tick tick = new Tick(TIME, claim, times, drain, skipIfBusy);
        AtomicBoolean reported = new AtomicBoolean();
        Runnable report = () -> {
            if (!reported.getAndSet(true)) {
                report(tick, due, claim.winner(), context);
            }
        };
        return tick.run(job.apply(tick).contextWrite(caller -> CallContext.withoutEnclosingWork(caller, true)))
                .doOnTerminate(report).doOnCancel(report);
    }

    private void report(Tick tick, Instant due, @Nullable String winner, ContextView context) {
        TickOutcome outcome = tick.outcome();
        if (outcome == TickOutcome.MISSED) {
            reportMiss(due, tick.obstacle(), context);
        }
        String application = environment.applicationName() + "/";
        if (winner != null && !winner.equals(application + name) && !warnedOfRival.getAndSet(true)) {
            LOG.warn("The job {} has left its tick {} to {}, which has the same key. That is expected while a "
                    + "deployment renames the job or its application, or if both are meant to share it. Otherwise the "
                    + "two take each other's ticks: give each service its own redislock.key-prefix. {}",
                    application + name, due, WireText.line(winner), KeyChange.WARNING);
        }
        // A job that was renamed counts the tick under the name of its run, or it would seem to have had no success.
        boolean renamed = winner != null && application.length() > 1 && winner.startsWith(application);
        environment.count(renamed && winner != null ? winner.substring(application.length()) : name, outcome);
    }

    private void reportMiss(Instant due, @Nullable Throwable obstacle, ContextView context) {
        if (obstacle != null) {
            SkipIfBusyErrorFilter.countRunAsFailed(obstacle, context);
        }
        if (missedWarnings.tryAcquire("")) {
            LOG.warn("This instance has missed the tick {} of the job {}: {}. A tick waits until the next at most, "
                    + "and is never run later. Further misses are logged once a minute", due, name, obstacle == null
                            ? "no instance has begun it in time, or advice has declined it" : obstacle.getMessage());
        }
    }

    /** Returns the tick that a trigger at this time is for. */
    static Instant tickAt(JobSchedule schedule, Instant now) {
        Instant last = Objects.requireNonNullElse(schedule.tickUpTo(now), Instant.EPOCH);
        Instant next = schedule.tickAfter(now);
        return next != null && Duration.between(now, next).compareTo(Durations.min(
                EARLIEST, Duration.between(last, next).dividedBy(EARLY_PART_OF_PERIOD))) < 0 ? next : last;
    }
}
