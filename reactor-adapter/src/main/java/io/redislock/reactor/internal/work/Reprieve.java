package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Lets work with a single result finish although the stream around it is cancelled, because its leader stops or its
 * client has left.
 *
 * <p>A cancel does not say where it comes from, so the leader or the request is asked when it arrives. Only the
 * outermost work ignores it. Any cancel inside that work is therefore the application's own, and goes through.
 *
 * @param timeLeft how much longer the work may run, which is positive only after the stop or the disconnect
 * @param overdue the message for work that has used that time up
 * @param cancelInTransit present if the work comes too late for the reprieve. It must not begin before this emits.
 */
public record Reprieve(TimeSource time, Supplier<Duration> timeLeft, String overdue,
        @Nullable Mono<Boolean> cancelInTransit) {

    /**
     * How long a cancel may take to reach the work. {@code asFlow()} passes it on after a dispatch. A wait for it needs
     * a limit, because a job that is never cancelled may be waiting for the waiter's rows or locks.
     */
    public static final Duration CANCEL_IN_TRANSIT = Duration.ofSeconds(1);

    public Reprieve(TimeSource time, Supplier<Duration> timeLeft, String overdue) {
        this(time, timeLeft, overdue, null);
    }

    /**
     * Delays the release of the locks around running work whose cancel may be in transit. An operator that is busy,
     * such as {@code flatMap}, passes a cancel on after the enclosing work has ended, too late for a reprieve.
     */
    public static void keepEnclosingLocks(EnclosingWork work, Mono<Void> cancelReturned) {
        EnclosingWork enclosing = work.outer();
        if (enclosing != null) {
            Disposable hold = enclosing.deferRelease();
            cancelReturned.then(work.time().delayThenLeaveTimerThread(CANCEL_IN_TRANSIT)).then()
                    .or(work.whenEnded()).subscribe(null, timerShutDown -> hold.dispose(), hold::dispose);
        }
    }

    /** The wait has a limit, because the work may be a clean-up on which the cancel blocks. */
    public Reprieve missed(Mono<Void> cancelReturned) {
        return new Reprieve(time, () -> Duration.ZERO, overdue, cancelReturned
                .or(time.delayThenLeaveTimerThread(CANCEL_IN_TRANSIT).then()).thenReturn(true));
    }

    /**
     * Returns {@code null} if the cancel must stop the work. Otherwise the result emits if the work must stop after
     * all, because its time is over or an enclosing lock is lost.
     *
     * @param enclosing the work around the cancelled one, whose release must already be deferred
     */
    public @Nullable Mono<Throwable> tryGrant(@Nullable EnclosingWork enclosing) {
        Duration left = timeLeft.get();
        if (left.isZero() || left.isNegative() || enclosing != null && !enclosing.allowsReprieve()) {
            return null;
        }
        return Flux.<Throwable>merge(enclosing == null ? Flux.empty() : enclosing.lockLosses(),
                time.delayThenLeaveTimerThread(left).map(tick -> new TimeoutException(overdue))).next();
    }
}
