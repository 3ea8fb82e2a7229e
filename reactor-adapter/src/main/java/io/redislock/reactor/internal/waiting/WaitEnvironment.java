package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.queue.CrossProcessQueueManager;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;

/**
 * The collaborators of all keys and waiters of one {@link LockTable}. One reference to this record takes less memory in
 * each of them than a field for each collaborator.
 */
record WaitEnvironment(LockStore store, TimeSource clock, long originNanos, ShutdownPhaseTracker shutdown,
        AdmissionControl admission, CallbackThreadChooser signals, SafeListener listener,
        CrossProcessQueueManager queues, PerSubjectThrottle dataKeyWarningLimit) {

    /**
     * Returns the monotonic time in nanoseconds since the {@link LockTable} was created. Unlike values of
     * {@code System.nanoTime()}, these times can be compared as plain numbers.
     */
    long nowNanos() {
        return clock.nanoTime() - originNanos;
    }
}
