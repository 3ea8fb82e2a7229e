package io.redislock.reactor.internal.time;

import io.redislock.internal.lease.LeaseClock;
import java.time.Duration;
import java.util.Random;
import java.util.concurrent.ThreadLocalRandom;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * The engine's clocks, timers and randomness. The defaults are those of this machine. A simulation replaces them all,
 * so that a seed decides everything that happens.
 */
@FunctionalInterface
public interface Time extends LeaseClock {

    Time SYSTEM = System::nanoTime;

    /** Other clocks, with the default timers and randomness. */
    static Time of(LeaseClock clock) {
        return clock instanceof Time time ? time : new Time() {

            @Override
            public long nanoTime() {
                return clock.nanoTime();
            }

            @Override
            public long wallMillis() {
                return clock.wallMillis();
            }
        };
    }

    @Override
    default long wallMillis() {
        return System.currentTimeMillis();
    }

    /** Not to be kept: Reactor's schedulers can be replaced, as virtual time does. */
    default Scheduler timers() {
        return Schedulers.parallel();
    }

    /** For results that must leave the event loop. On the timers' threads, their backlog would delay every renewal. */
    default Scheduler results() {
        return Schedulers.single();
    }

    /** For the calling thread only. */
    default Random random() {
        return ThreadLocalRandom.current();
    }

    /** The jitter factor of the engine's own backoffs. Reactor draws it from a source that cannot be seeded. */
    default double backoffJitter() {
        return 0.5;
    }

    /** Disposing the result never interrupts a task that has started. */
    default Disposable schedule(Runnable task, Duration in) {
        return new Timer(timers(), task, in);
    }

    default Mono<Long> delay(Duration in) {
        return Mono.create(sink -> sink.onCancel(schedule(() -> sink.success(0L), in)));
    }
}
