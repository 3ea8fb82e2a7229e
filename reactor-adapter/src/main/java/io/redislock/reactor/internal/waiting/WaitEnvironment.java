package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.Signals;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.queue.ProcessQueues;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.RateLimit;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;

/** What all keys and waiters of one {@link LockTable} share. A single reference to it keeps each of them small. */
record WaitEnvironment(LockStore store, Time clock, long originNanos, Closing closing, Admission admission,
        Signals signals, ProcessQueues queues, RateLimit dataWarnings) {

    /** One mistake can collide with any number of data keys, so only a few of them are named each day. */
    WaitEnvironment(LockStore store, Time clock, long originNanos, Closing closing, Admission admission,
            Signals signals, ProcessQueues queues) {
        this(store, clock, originNanos, closing, admission, signals, queues,
                new RateLimit(clock, Duration.ofDays(1), 3));
    }

    /** Monotonic nanoseconds since the table was made, so that moments can be compared as plain numbers. */
    long now() {
        return clock.nanoTime() - originNanos;
    }
}
