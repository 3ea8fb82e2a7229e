package io.redislock.reactor.internal.time;

import reactor.core.scheduler.Scheduler;

/** The clocks of this machine, with the {@link LibraryThreads}. */
final class SystemTime implements Time {

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public Scheduler timers() {
        return LibraryThreads.INSTANCE.timer();
    }

    @Override
    public Threads threads() {
        return LibraryThreads.INSTANCE;
    }
}
