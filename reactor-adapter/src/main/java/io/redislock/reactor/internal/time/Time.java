package io.redislock.reactor.internal.time;

import io.redislock.internal.lease.LeaseClock;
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
 * The engine's clocks, timers, threads and randomness. A simulation replaces them all, so that a seed decides
 * everything that happens.
 */
public interface Time extends LeaseClock {

    /** The clocks of this machine, and the library's own threads. */
    Time SYSTEM = new SystemTime(false);

    /** A test's clocks, with Reactor's timers. */
    static Time of(LeaseClock clock) {
        return clock instanceof Time time ? time : new ReactorTime(clock);
    }

    /** For the engine's own tasks only. Not to be kept: Reactor's schedulers can be replaced, as virtual time does. */
    Scheduler timers();

    /** The same clocks, with timers for the ends of leases alone, which must not wait for a backlog of timeouts. */
    default Time forExpiries() {
        return this;
    }

    /** Runs the announcement of a loss without delay, but outside the present call, which may hold a monitor. */
    default void scheduleLoss(Runnable announcement) {
        forExpiries().timers().schedule(announcement);
    }

    /** For the application's code. */
    default Threads threads() {
        return ReactorTime.PRESENT_THREAD;
    }

    /** For the calling thread only. */
    default Random random() {
        return ThreadLocalRandom.current();
    }

    /** Reactor's jitter cannot be seeded, so a simulation replaces it. The backoff must have its scheduler already. */
    default Retry backoff(RetryBackoffSpec backoff) {
        return backoff;
    }

    /** Disposing the result never interrupts a task that has started. */
    default Disposable schedule(Runnable task, Duration in) {
        return new Timer(timers(), task, in);
    }

    /** Tells what is left of a timeout that begins now. */
    default Supplier<Duration> countdown(Duration timeout) {
        long startNanos = nanoTime();
        return () -> timeout.minusNanos(nanoTime() - startNanos);
    }

    /** Emits on the timer's thread. */
    default Mono<Long> delay(Duration in) {
        return Mono.create(sink -> sink.onCancel(schedule(() -> sink.success(0L), in)));
    }

    /** A delay that the application's code may follow. */
    default Mono<Long> pause(Duration in) {
        return Mono.create(sink -> sink.onCancel(schedule(() -> threads().execute(() -> sink.success(0L)), in)));
    }
}
