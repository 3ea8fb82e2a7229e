package io.redislock.reactor.internal.time;

import io.redislock.reactor.internal.thread.InlineOrOffloadExecutor;
import io.redislock.reactor.internal.thread.LibraryThreads;
import reactor.core.scheduler.Scheduler;

/** The time source for production. */
record SystemTimeSource(boolean usesExpiryTimer) implements TimeSource {

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public long wallMillis() {
        return System.currentTimeMillis();
    }

    @Override
    public Scheduler timerScheduler() {
        return usesExpiryTimer ? LibraryThreads.INSTANCE.expiryTimer : LibraryThreads.INSTANCE.timer;
    }

    @Override
    public TimeSource withExpiryTimer() {
        return new SystemTimeSource(true);
    }

    @Override
    public InlineOrOffloadExecutor applicationCodeExecutor() {
        return LibraryThreads.INSTANCE;
    }
}
