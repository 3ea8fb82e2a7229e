package io.redislock.reactor.support;

import io.redislock.internal.lease.LeaseClock;
import io.redislock.test.internal.ReactorClock;
import java.time.Duration;

/** Virtual time on a machine that can be suspended, so that a lease ends before any timer notices. */
public final class SuspendableClock implements LeaseClock {

    private final LeaseClock running = new ReactorClock();
    private long suspendedMillis;

    /** Moves only the wall clock. */
    public void suspendFor(Duration duration) {
        suspendedMillis += duration.toMillis();
    }

    @Override
    public long nanoTime() {
        return running.nanoTime();
    }

    @Override
    public long wallMillis() {
        return running.wallMillis() + suspendedMillis;
    }
}
