package io.redislock.spring.boot.internal.jobs;

import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.spring.boot.internal.jobs.Claim.Status;
import java.time.Duration;
import java.time.Instant;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The deadlines of one {@link Tick}. They count on the system's clock, because the scheduler's may stand still. */
final class TickTimes {

    /** How long a final claim outlasts the next tick, for an instance whose clock is behind. */
    private static final Duration CLOCK_DIFFERENCE = Duration.ofMinutes(1);
    /** Even a job that does not wait for its lock must compete long enough for a dead winner's claim to expire. */
    private static final Duration SHORTEST_CLAIMING = Claim.LEASE.plusSeconds(1);
    private static final Duration HEAD_START = Duration.ofSeconds(1);
    /** How long a stopping instance waits for Redis after the head start. */
    private static final Duration LAST_PATIENCE = Duration.ofSeconds(2);

    private final TimeSource time;
    private final Instant endOfWait;
    private final Instant endOfClaiming;
    private final Instant nextTick;
    private final BooleanSupplier stopping;
    private volatile @Nullable Instant endOfHeadStart;

    TickTimes(TimeSource time, Duration wait, Duration untilNextTick, BooleanSupplier stopping) {
        this.time = time;
        Instant now = now();
        this.nextTick = now.plus(untilNextTick);
        this.endOfWait = now.plus(Durations.min(wait, untilNextTick));
        this.endOfClaiming = now.plus(Durations.min(Durations.max(wait, SHORTEST_CLAIMING), untilNextTick));
        this.stopping = stopping;
    }

    boolean isStopping() {
        return stopping.getAsBoolean();
    }

    /** The first call that finds the instance stopping begins the others' head start. Only that call returns true. */
    boolean noticeStop() {
        if (endOfHeadStart != null || !isStopping()) {
            return false;
        }
        endOfHeadStart = now().plus(Durations.min(HEAD_START, until(endOfClaiming).dividedBy(2)));
        return true;
    }

    boolean mayOthersClaim() {
        return !isPast(endOfClaiming);
    }

    boolean mayClaim() {
        Instant headStart = endOfHeadStart;
        return !isPast(endOfClaiming) && (headStart == null || isPast(headStart));
    }

    /** A winner may begin after this instance's own wait has ended, so a provisional claim is watched for longer. */
    boolean isTooLate(Status claim) {
        Instant headStart = endOfHeadStart;
        return isPast(claim == Status.PROVISIONAL ? nextTick : endOfClaiming)
                || claim == Status.UNKNOWN && headStart != null && isPast(headStart.plus(LAST_PATIENCE));
    }

    boolean isNextTickDue() {
        return isPast(nextTick);
    }

    Duration waitLeft() {
        return until(endOfWait);
    }

    Duration lifeOfFinalClaim() {
        return until(nextTick).plus(CLOCK_DIFFERENCE);
    }

    private boolean isPast(Instant deadline) {
        return until(deadline).isZero();
    }

    private Duration until(Instant deadline) {
        return Durations.max(Duration.between(now(), deadline), Duration.ZERO);
    }

    private Instant now() {
        return Instant.ofEpochMilli(time.wallMillis());
    }
}
