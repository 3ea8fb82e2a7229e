package io.redislock.reactor.internal.kept;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * How long an owner may keep a lease, counted from when it takes the lease on. All keys of a transaction share one
 * allowance.
 */
final class Allowance {

    @GuardedBy("this")
    private Duration longest;
    @GuardedBy("this")
    private @Nullable Supplier<Duration> clock;
    /** The total length of all pauses, including the remainder of the current one. */
    @GuardedBy("this")
    private Duration paused = Duration.ZERO;
    @GuardedBy("this")
    private Duration pausedUntil = Duration.ZERO;

    Allowance(Duration initial) {
        this.longest = initial;
    }

    synchronized void raiseTo(Duration wanted) {
        longest = Durations.max(longest, wanted);
    }

    /** Stops the countdowns for the given time, starting now. Pauses that overlap do not add up. */
    synchronized void pauseFor(Duration length, TimeSource time) {
        Duration now = now(time);
        Duration start = Durations.max(now, pausedUntil);
        pausedUntil = Durations.max(start, now.plus(length));
        paused = paused.plus(pausedUntil.minus(start));
    }

    synchronized Supplier<Duration> startCountdown(TimeSource time) {
        Duration start = Durations.max(now(time), pausedUntil).minus(paused);
        return () -> remainingFrom(start, time);
    }

    private synchronized Duration remainingFrom(Duration start, TimeSource time) {
        return start.plus(longest).plus(paused).minus(now(time));
    }

    @GuardedBy("this")
    private Duration now(TimeSource time) {
        if (clock == null) {
            clock = time.startCountdown(Duration.ZERO);
        }
        return clock.get().negated();
    }
}
