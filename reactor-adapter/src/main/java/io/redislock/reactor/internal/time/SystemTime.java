package io.redislock.reactor.internal.time;

import reactor.core.scheduler.Scheduler;

/** The clocks of this machine, with the {@link LibraryThreads}. */
record SystemTime(boolean ofExpiries) implements Time {

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public long wallMillis() {
        return System.currentTimeMillis();
    }

    @Override
    public Scheduler timers() {
        return ofExpiries ? LibraryThreads.INSTANCE.expiry : LibraryThreads.INSTANCE.timer;
    }

    @Override
    public Time forExpiries() {
        return new SystemTime(true);
    }

    @Override
    public Threads threads() {
        return LibraryThreads.INSTANCE;
    }
}
