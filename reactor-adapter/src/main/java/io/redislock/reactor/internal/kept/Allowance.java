package io.redislock.reactor.internal.kept;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** How long an owner may keep a lease, counted from when it has begun to. A transaction has one for all its keys. */
final class Allowance {

    @GuardedBy("this")
    private Duration longest;
    @GuardedBy("this")
    private @Nullable Supplier<Duration> clock;
    /** The length of all pauses, including what is still to come of the last. */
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

    /** The time from now on does not count. Pauses that overlap do not add up. */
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
