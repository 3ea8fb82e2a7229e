package io.redislock.reactor.internal.time;

import io.redislock.internal.lease.LeaseClock;
import io.redislock.reactor.internal.thread.InlineOrOffloadExecutor;
import java.time.Duration;
import java.util.Random;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.retry.Retry;
import reactor.util.retry.RetryBackoffSpec;

/**
 * Supplies the library's clocks, timers, threads and randomness, all of which the simulation replaces.
 *
 * <p>In production, timers run on the library's own threads, and another thread delivers their signals to the
 * application. The time sources for tests deliver signals without switching threads.
 */
public interface TimeSource extends LeaseClock {

    TimeSource SYSTEM = new SystemTimeSource(false);

    /** Combines a test's clock with Reactor's timers, unless it is already a time source. */
    static TimeSource of(LeaseClock clock) {
        return clock instanceof TimeSource time ? time : new ReactorSchedulerTimeSource(clock);
    }

    /**
     * Never run the application's code on this scheduler, because slow code would delay the renewals of all locks. Do
     * not store the result, because a test may switch Reactor to virtual time at any moment.
     */
    Scheduler timerScheduler();

    /**
     * Returns the same clocks with a timer for the ends of leases, which must not wait behind a backlog of timeouts.
     */
    default TimeSource withExpiryTimer() {
        return this;
    }

    /** The announcement is not run directly, because the caller may hold a monitor. */
    default void scheduleLossAnnouncement(Runnable announcement) {
        withExpiryTimer().timerScheduler().schedule(announcement);
    }

    /** The executor decides whether subscribers and listeners may run on the current thread or must move to another. */
    default InlineOrOffloadExecutor applicationCodeExecutor() {
        return ReactorSchedulerTimeSource.CURRENT_THREAD;
    }

    /** The result must stay on the calling thread. */
    default Random random() {
        return ThreadLocalRandom.current();
    }

    /**
     * The simulation overrides this to draw the jitter from its seed, because Reactor's own is not reproducible. The
     * backoff's scheduler must already be set.
     */
    default Retry withJitterSource(RetryBackoffSpec backoff) {
        return backoff;
    }

    /** Disposing the result cancels the task, but never interrupts it once it has started. */
    default Disposable schedule(Runnable task, Duration delay) {
        return new NonInterruptingTimerTask(timerScheduler(), task, delay);
    }

    /** Starts a timeout now, and returns a supplier of the remaining time, which becomes negative after the timeout. */
    default Supplier<Duration> startCountdown(Duration timeout) {
        long startNanos = nanoTime();
        return () -> timeout.minusNanos(nanoTime() - startNanos);
    }

    /** Emits on the timer's thread. */
    default Mono<Long> delay(Duration delay) {
        return Mono.create(sink -> sink.onCancel(schedule(() -> sink.success(0L), delay)));
    }

    /**
     * Like {@link #delay}, but takes longer when the process is short of CPU. Linux throttles a container by freezing
     * it for part of every 100 ms. The steps are well below that, because a longer one could span a whole freeze and
     * still end on time.
     */
    default Mono<Long> delayInShortSteps(Duration delay) {
        Duration step = Duration.ofMillis(20);
        long steps = delay.dividedBy(step);
        Mono<Long> lastStep = delay(delay.minus(step.multipliedBy(Math.max(0, steps - 1))));
        return steps <= 1 ? lastStep : delay(step).repeat(steps - 2).then(lastStep);
    }

    /** Like {@link #delay}, but emits on a thread that may run the application's code, instead of on the timer. */
    default Mono<Long> delayThenLeaveTimerThread(Duration delay) {
        return Mono.create(sink ->
                sink.onCancel(schedule(() -> applicationCodeExecutor().execute(() -> sink.success(0L)), delay)));
    }
}
