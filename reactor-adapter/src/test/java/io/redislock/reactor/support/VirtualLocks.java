package io.redislock.reactor.support;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.StoreLocks;
import io.redislock.test.internal.ReactorClock;
import java.time.Duration;
import java.util.function.Consumer;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Locks on a store in memory, in virtual time. To be closed, which gives real time back. */
public final class VirtualLocks implements AutoCloseable {

    public final VirtualTimeScheduler time = VirtualTime.install();
    private final ReactorClock clock = new ReactorClock();
    public final FaultyLockStore store = new FaultyLockStore(clock);
    public final ReactiveRedisLocks locks;
    private final LockListener listener;

    public VirtualLocks() {
        this(new LockListener() {
        });
    }

    public VirtualLocks(LockListener listener) {
        this.listener = listener;
        this.locks = locksWith(LockOptions.defaults());
    }

    /** Further locks on the same store, whose signals arrive there. */
    public ReactiveRedisLocks locksOn(Scheduler scheduler) {
        return configured(builder -> builder.scheduler(scheduler));
    }

    /** Further locks on the same store. */
    public ReactiveRedisLocks configured(Consumer<ReactiveRedisLocks.Builder> configuration) {
        return StoreLocks.on(store, clock, builder -> configuration.accept(builder.listener(listener)));
    }

    /** Further locks on the same store, with these defaults. */
    public ReactiveRedisLocks locksWith(LockOptions defaults) {
        return StoreLocks.on(store, clock, defaults, listener);
    }

    public void pass(Duration duration) {
        time.advanceTimeBy(duration);
    }

    @Override
    public void close() {
        locks.close().subscribe(); // else a lock that a test has left would be lost, and logged, in the next one
        VirtualTimeScheduler.reset();
    }
}
