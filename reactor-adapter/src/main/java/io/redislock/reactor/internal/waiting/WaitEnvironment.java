package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.holding.CallbackThreadChooser;
import io.redislock.reactor.internal.holding.ShutdownPhaseTracker;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.queue.CrossProcessQueueManager;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;

/**
 * The collaborators that all keys and waiters of one {@link LockTable} use. Each key and waiter holds one reference to
 * this record instead of a field for each collaborator, which saves memory.
 */
record WaitEnvironment(LockStore store, TimeSource clock, long originNanos, ShutdownPhaseTracker shutdown,
        AdmissionControl admission, CallbackThreadChooser signals, CrossProcessQueueManager queues,
        PerSubjectThrottle dataKeyWarningLimit) {

    /**
     * Creates the record with the default value of {@code dataKeyWarningLimit}, which allows warnings for at most three
     * keys a day.
     *
     * <p>The library warns when a lock's key is busy and has no expiry, because such a key may hold application data
     * instead of a lock. One naming mistake can cause any number of such collisions, so the warnings are limited.
     */
    WaitEnvironment(LockStore store, TimeSource clock, long originNanos, ShutdownPhaseTracker shutdown,
            AdmissionControl admission, CallbackThreadChooser signals, CrossProcessQueueManager queues) {
        this(store, clock, originNanos, shutdown, admission, signals, queues,
                new PerSubjectThrottle(clock, Duration.ofDays(1), 3));
    }

    /**
     * Returns the monotonic time in nanoseconds since the {@link LockTable} was created. Unlike values of
     * {@code System.nanoTime()}, these times can be compared as plain numbers.
     */
    long nowNanos() {
        return clock.nanoTime() - originNanos;
    }
}
