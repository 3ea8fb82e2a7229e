package io.redislock.test.internal;

import io.redislock.internal.lease.LeaseClock;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import reactor.test.scheduler.VirtualTimeScheduler;

/**
 * Follows virtual time while Reactor has a {@link VirtualTimeScheduler}, and real time otherwise. When one takes over
 * from the other, it goes on from its last reading: virtual time begins at zero, far from the time of the machine.
 */
public class ReactorClock implements LeaseClock {

    private @Nullable VirtualTimeScheduler followed;
    private long offsetNanos = -System.nanoTime();
    private long lastNanos;

    @Override
    public synchronized long nanoTime() {
        VirtualTimeScheduler virtual = VirtualTimeScheduler.isFactoryEnabled() ? VirtualTimeScheduler.get() : null;
        long now = virtual == null ? System.nanoTime() : virtual.now(TimeUnit.NANOSECONDS);
        if (virtual != followed) {
            followed = virtual;
            offsetNanos = lastNanos - now;
        }
        lastNanos = now + offsetNanos;
        return lastNanos;
    }

    @Override
    public long wallMillis() {
        return TimeUnit.NANOSECONDS.toMillis(nanoTime());
    }
}
