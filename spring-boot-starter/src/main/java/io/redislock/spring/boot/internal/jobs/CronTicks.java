package io.redislock.spring.boot.internal.jobs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.closing.DrainHold;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.time.Durations;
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

/**
 * Lets one instance run each tick of a cron job. The instances compete for a {@link Claim}, and the winner then takes
 * the job's lock. A minimum hold on that lock could not do this, because it knows only how long ago a run began, and
 * not which tick it was for.
 *
 * <p>Spring does not say which tick a trigger is for, so that is computed from the cron and the scheduler's clock. If
 * the scheduler uses another time zone than its clock reports, many triggers can map to the same old tick, which is
 * then <i>stuck</i>.
 *
 * <p>Both keys of the claim contain the tick. One key also contains a hash of the cron expression, and the other the
 * names of the application and the method. If a deployment changes the cron or the names, old and new instances thus
 * still share one key. The keys' names are stored data.
 */
public final class CronTicks {

    /** The current settings of the job's lock. */
    public record Terms(ReactiveRedisLocks locks, List<String> keys, LockOptions options) {
    }

    /**
     * A timer can fire early if the clock has been set back. A trigger therefore counts for the next tick if that is
     * less than this far away, and less than a tenth of the period.
     */
    private static final Duration EARLIEST = Duration.ofMinutes(1);
    private static final int EARLY_PART_OF_PERIOD = 10;
    /**
     * Two triggers for one tick can be normal: a late trigger may count for the next tick, whose own trigger follows.
     */
    private static final int TRIGGERS_OF_A_STUCK_TICK = 3;
    private static final TimeSource TIME = TimeSource.SYSTEM;

    private final Method method;
    private final String name;
    private final boolean skipIfBusy;
    private final JobSchedule schedule;
    private final JobEnvironment environment;
    private final TickReporter reporter;

    @GuardedBy("this")
    private Claim.@Nullable Keys lastTick;
    @GuardedBy("this")
    private long triggersInARow;
    private volatile boolean calledByScheduler;

    private CronTicks(Job job, JobSchedule schedule, JobEnvironment environment) {
        this.method = job.method();
        this.name = ClassUtils.getQualifiedMethodName(method);
        this.skipIfBusy = job.locked().skipIfBusy();
        this.schedule = schedule;
        this.environment = environment;
        this.reporter = new TickReporter(TIME, name, environment);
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

    /**
     * Call this once the scheduler has the bean. By then the scheduler has called the method, unless it is a suspending
     * function.
     */
    public void requireCallByScheduler(Findings findings) {
        if (!calledByScheduler && !KotlinDetector.isSuspendingFunction(method)) {
            findings.report(Mistake.REPEATED_JOB, "a further proxy around the bean defers the scheduler's call, so the "
                    + "job cannot claim its ticks", "Move the job to a bean without that proxy, or set skipIfBusy = "
                    + "true and an atLeast of half its period.");
        }
    }

    /** Returns a publisher that treats each subscription as one trigger. */
    Flux<Object> trigger(Mono<Terms> terms, Function<Tick, Flux<Object>> job) {
        calledByScheduler = true;
        return Flux.deferContextual(context -> terms.flatMapMany(present -> runTick(present, job, context)));
    }

    private Flux<Object> runTick(Terms terms, Function<Tick, Flux<Object>> job, ContextView context) {
        Instant now = schedule.now();
        Instant due = tickAt(schedule, now);
        DrainHold drain = new DrainHold();
        String claimant = environment.applicationName() + "/" + name;
        Claim.Keys keys = new Claim.Keys(claimPrefix(terms.keys, schedule) + due,
                claimPrefix(terms.keys, claimant) + due);
        // The ID needs a secure generator, like an owner value. That may block, which the scheduler's thread allows.
        Claim claim = new Claim(TIME, terms.locks, keys, UUID.randomUUID(), claimant,
                Context.of(context).put(DrainHold.class, drain));
        TickTimes times = new TickTimes(TIME, WaitBudget.totalWait(terms.options),
                Duration.between(now, Objects.requireNonNullElse(schedule.tickAfter(due), due)),
                () -> environment.isClosed() || drain.hasDrainBegun());
        Tick tick = new Tick(TIME, claim, times, drain, skipIfBusy, reporter::reportStart);
        boolean stuck = schedule.hasOneCron() && countTriggersInARow(keys) >= TRIGGERS_OF_A_STUCK_TICK;
        AtomicBoolean reported = new AtomicBoolean();
        Runnable report = () -> {
            if (!reported.getAndSet(true)) {
                reporter.reportEnd(tick, due, stuck, claim.otherClaimant(), context);
            }
        };
        return tick.run(job.apply(tick).contextWrite(caller -> CallContext.withoutEnclosingWork(caller, true)))
                .doOnTerminate(report).doOnCancel(report);
    }

    private synchronized long countTriggersInARow(Claim.Keys tick) {
        triggersInARow = tick.equals(lastTick) ? triggersInARow + 1 : 1;
        lastTick = tick;
        return triggersInARow;
    }

    /** Returns the tick that a trigger at this time is for. */
    static Instant tickAt(JobSchedule schedule, Instant now) {
        Instant last = Objects.requireNonNullElse(schedule.tickUpTo(now), Instant.EPOCH);
        Instant next = schedule.tickAfter(now);
        return next != null && Duration.between(now, next).compareTo(Durations.min(
                EARLIEST, Duration.between(last, next).dividedBy(EARLY_PART_OF_PERIOD))) < 0 ? next : last;
    }
}
