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
 * Supplies the library's clocks, timers, threads and randomness. The simulation tests replace all of these, so that a
 * random seed determines everything that happens in a run.
 *
 * <p>In production, timers run on the library's own threads. When a timer produces a result for the application, such
 * as a timeout error, another thread delivers that result. The time sources for tests deliver results without switching
 * threads.
 */
public interface TimeSource extends LeaseClock {

    /** The time source for production, which uses the system's clocks and the library's own threads. */
    TimeSource SYSTEM = new SystemTimeSource(false);

    /**
     * Returns a time source that combines a test's clock with Reactor's timers. A clock that is already a time source
     * is returned unchanged.
     */
    static TimeSource of(LeaseClock clock) {
        return clock instanceof TimeSource time ? time : new ReactorSchedulerTimeSource(clock);
    }

    /**
     * Returns the scheduler that runs the library's renewals, retries and timeouts. Never run application code on it,
     * because slow code would delay the renewals of all locks.
     *
     * <p>Call this method for each use instead of storing the result, because a test may switch Reactor to a
     * virtual-time scheduler at any moment.
     */
    Scheduler timerScheduler();

    /**
     * Returns a time source with the same clocks, whose timer is reserved for the ends of leases. The end of a lease
     * must not be delayed by a backlog of timeouts on the ordinary timer.
     */
    default TimeSource withExpiryTimer() {
        return this;
    }

    /**
     * Schedules the task that announces the loss of a lock, to run as soon as possible. The task is not run directly,
     * because the caller may hold a monitor.
     */
    default void scheduleLossAnnouncement(Runnable announcement) {
        withExpiryTimer().timerScheduler().schedule(announcement);
    }

    /**
     * Returns the executor that runs the application's code, such as subscribers and listeners. The executor decides
     * whether that code may run on the current thread or must move to another thread.
     */
    default InlineOrOffloadExecutor applicationCodeExecutor() {
        return ReactorSchedulerTimeSource.CURRENT_THREAD;
    }

    /** Returns a source of random numbers, which only the calling thread may use. */
    default Random random() {
        return ThreadLocalRandom.current();
    }

    /**
     * Returns the {@code Retry} to use for the given backoff, which by default is the backoff itself. The simulation
     * tests override this method to draw the jitter from their seeded random numbers, because Reactor's own jitter is
     * not reproducible. The backoff's scheduler must already be set.
     */
    default Retry withJitterSource(RetryBackoffSpec backoff) {
        return backoff;
    }

    /**
     * Runs a task on the timer after a delay. Disposing the result cancels the task, but never interrupts it once it
     * has started.
     */
    default Disposable schedule(Runnable task, Duration delay) {
        return new NonInterruptingTimerTask(timerScheduler(), task, delay);
    }

    /** Starts a timeout now, and returns a supplier of the remaining time, which becomes negative after the timeout. */
    default Supplier<Duration> startCountdown(Duration timeout) {
        long startNanos = nanoTime();
        return () -> timeout.minusNanos(nanoTime() - startNanos);
    }

    /** Returns a {@code Mono} that emits zero on the timer's thread after the delay. */
    default Mono<Long> delay(Duration delay) {
        return Mono.create(sink -> sink.onCancel(schedule(() -> sink.success(0L), delay)));
    }

    /** Like {@link #delay}, but emits on a thread that may run the application's code, instead of on the timer. */
    default Mono<Long> delayThenLeaveTimerThread(Duration delay) {
        return Mono.create(sink ->
                sink.onCancel(schedule(() -> applicationCodeExecutor().execute(() -> sink.success(0L)), delay)));
    }
}
