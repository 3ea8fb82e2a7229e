package io.redislock.spring.boot.internal.jobs;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.Method;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.springframework.core.KotlinDetector;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Lets one instance run each tick of a cron job. The instances compete for a <i>claim</i>, a key that is named after
 * the tick and outlasts the next one, and the winner then takes the job's lock. A minimum hold on that lock could not
 * do this, because it knows only how long ago a run began, and not what it was for.
 *
 * <p>The clock names the tick, so a late trigger finds the claim, and nothing has to be remembered. The claim encloses
 * all advice, so that a retry repeats the run instead of losing the tick to its own claim.
 */
public final class CronTicks {

    /** What the job's lock is taken with at present. */
    public record Terms(ReactiveRedisLocks locks, List<String> keys, LockOptions options) {
    }

    private static final AsyncLogger LOG = AsyncLogger.of(Locked.class);
    /** A timer can fire before its tick if the clock has been set back, by this much or a tenth of the period. */
    private static final Duration EARLIEST = Duration.ofMinutes(1);
    private static final int EARLY_PART_OF_PERIOD = 10;

    private final Method method;
    private final JobSchedule schedule;
    private final PerSubjectThrottle missedWarnings =
            new PerSubjectThrottle(TimeSource.SYSTEM, Duration.ofMinutes(1), 1);

    private volatile boolean calledByScheduler;

    private CronTicks(Method method, JobSchedule schedule) {
        this.method = method;
        this.schedule = schedule;
    }

    /** Returns {@code null} if the job claims no ticks. */
    public static @Nullable CronTicks of(Job job, JobSchedule schedule) {
        return job.wantsTicks() && schedule.hasOnlyCrons() ? new CronTicks(job.method(), schedule) : null;
    }

    static String claimPrefix(List<String> keys, JobSchedule schedule) {
        return keys.stream().sorted().collect(Collectors.joining(",")) + ":tick:" + schedule.fingerprint() + ":";
    }

    /** Returns the same result unless the scheduler is the caller, which subscribes to it for each trigger. */
    public Object around(Object result, Mono<Terms> terms) {
        ReactiveAdapter adapter = ReactiveAdapterRegistry.getSharedInstance().getAdapter(result.getClass());
        if (adapter == null || !SchedulerStack.isTriggering(method)) {
            return result;
        }
        calledByScheduler = true;
        Flux<Object> run = Flux.from(adapter.toPublisher(result));
        // There is a tick already if two proxies of the bean lock the method.
        Flux<Object> triggered = Flux.deferContextual(context -> context.hasKey(Tick.class) ? run
                : terms.flatMapMany(present -> runIfClaimed(run, present, context)));
        return adapter.fromPublisher(adapter.isMultiValue() ? triggered : triggered.singleOrEmpty());
    }

    /** Call this once the scheduler has the bean. It calls a method that does not suspend at that moment. */
    public void requireCallByScheduler(Findings findings) {
        if (!calledByScheduler && !KotlinDetector.isSuspendingFunction(method)) {
            findings.report(Mistake.REPEATED_JOB, "a further proxy around the bean defers the scheduler's call, so the "
                    + "job cannot claim its ticks", "Move the job to a bean without that proxy, or set skipIfBusy = "
                    + "true and an atLeast of half its period.");
        }
    }

    private Flux<Object> runIfClaimed(Flux<Object> run, Terms terms, ContextView context) {
        Instant now = Instant.now();
        Instant due = tickAt(schedule, now);
        Instant next = Objects.requireNonNullElse(schedule.tickAfter(due), due);
        Tick tick = new Tick(terms.locks, claimPrefix(terms.keys, schedule) + due,
                now.plus(WaitBudget.totalWait(terms.options)), next);
        return tick.runIfClaimed(run).onErrorResume(tick::wasMissedFor, failure -> {
            SkipIfBusyErrorFilter.countRunAsFailed(failure, context);
            if (missedWarnings.tryAcquire("")) {
                LOG.warn("This instance has missed the tick {} of the job {}: {}. A tick waits until the next at most, "
                        + "and is never run later. Further misses are logged once a minute", due,
                        ClassUtils.getQualifiedMethodName(method), failure.getMessage());
            }
            return Mono.empty();
        });
    }

    /** Returns the tick that a trigger at this time is for. */
    static Instant tickAt(JobSchedule schedule, Instant now) {
        Instant last = Objects.requireNonNullElse(schedule.tickUpTo(now), Instant.EPOCH);
        Instant next = schedule.tickAfter(now);
        return next != null && Duration.between(now, next).compareTo(Collections.min(
                List.of(EARLIEST, Duration.between(last, next).dividedBy(EARLY_PART_OF_PERIOD)))) < 0 ? next : last;
    }
}
