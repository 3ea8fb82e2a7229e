package io.redislock.reactor.support;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import reactor.core.Disposable;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

/** The timer of a process under a CPU limit, which runs only for the first {@code millis} of every 100. */
public record ThrottledTime(VirtualTimeScheduler clock, int millis) implements TimeSource {

    @Override
    public long nanoTime() {
        return clock.now(TimeUnit.NANOSECONDS);
    }

    @Override
    public long wallMillis() {
        return clock.now(TimeUnit.MILLISECONDS);
    }

    @Override
    public Scheduler timerScheduler() {
        return clock;
    }

    @Override
    public Disposable schedule(Runnable task, Duration in) {
        long phase = (clock.now(TimeUnit.MILLISECONDS) + in.toMillis()) % 100;
        return TimeSource.super.schedule(task, phase < millis ? in : in.plusMillis(100 - phase));
    }
}
