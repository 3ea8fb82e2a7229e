package io.redislock.reactor;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.test.internal.InMemoryLockStore;
import io.redislock.test.internal.ReactorClock;
import java.time.Duration;
import java.util.function.Consumer;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Locks on a store in memory, in virtual time. To be closed, which gives real time back. */
final class VirtualLocks implements AutoCloseable {

    final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final ReactorClock clock = new ReactorClock();
    final InMemoryLockStore store = new InMemoryLockStore(clock);
    final ReactiveRedisLocks locks;
    private final LockListener listener;

    VirtualLocks() {
        this(new LockListener() {
        });
    }

    VirtualLocks(LockListener listener) {
        this.listener = listener;
        this.locks = locksWith(LockOptions.defaults());
    }

    /** Further locks on the same store, whose signals arrive there. */
    ReactiveRedisLocks locksOn(Scheduler scheduler) {
        return configured(builder -> builder.scheduler(scheduler));
    }

    /** Further locks on the same store. */
    ReactiveRedisLocks configured(Consumer<ReactiveRedisLocks.Builder> configuration) {
        return StoreLocks.on(store, clock, builder -> configuration.accept(builder.listener(listener)));
    }

    /** Further locks on the same store, with these defaults. */
    ReactiveRedisLocks locksWith(LockOptions defaults) {
        return StoreLocks.on(store, clock, defaults, listener);
    }

    void pass(Duration duration) {
        time.advanceTimeBy(duration);
    }

    @Override
    public void close() {
        locks.close().subscribe(); // else a lock that a test has left would be lost, and logged, in the next one
        VirtualTimeScheduler.reset();
    }
}
