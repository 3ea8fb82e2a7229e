package io.redislock.reactor.internal.time;

import io.redislock.internal.lease.LeaseClock;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** A test's clocks, with Reactor's timers, which virtual time replaces. Signals stay on the thread where they arise. */
record ReactorTime(LeaseClock clock) implements Time {

    static final Threads PRESENT_THREAD = new Threads() { };

    @Override
    public long nanoTime() {
        return clock.nanoTime();
    }

    @Override
    public long wallMillis() {
        return clock.wallMillis();
    }

    @Override
    public Scheduler timers() {
        return Schedulers.parallel();
    }
}
