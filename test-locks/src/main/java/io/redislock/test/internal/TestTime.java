package io.redislock.test.internal;

import io.redislock.reactor.internal.time.Time;
import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * Reactor's clock and timers, except that a loss which a test causes is announced on the test's own thread. On a timer,
 * the announcement would race with the test's next line, and the work could take a step after its lock was lost.
 *
 * <p>The engine can notice a loss while it holds a monitor, where no cancel handler may run. So the announcements are
 * collected during the test's change, and run when that has returned.
 */
public final class TestTime implements Time {

    private final ReactorClock clock = new ReactorClock();
    private final ThreadLocal<@Nullable Queue<Runnable>> collected = new ThreadLocal<>();

    /** Runs a change of the store, and then announces the losses that follow from it. A handler may call this again. */
    public void announcingLosses(Runnable change) {
        Queue<Runnable> enclosing = collected.get();
        Queue<Runnable> announcements = new ArrayDeque<>();
        collected.set(announcements);
        try {
            change.run();
            while (!announcements.isEmpty()) {
                announcements.remove().run();
            }
        } finally {
            collected.set(enclosing);
        }
    }

    @Override
    public void scheduleLoss(Runnable announcement) {
        Queue<Runnable> announcements = collected.get();
        if (announcements == null) {
            Time.super.scheduleLoss(announcement);
        } else {
            announcements.add(announcement);
        }
    }

    @Override
    public Scheduler timers() {
        return Schedulers.parallel();
    }

    @Override
    public long nanoTime() {
        return clock.nanoTime();
    }

    @Override
    public long wallMillis() {
        return clock.wallMillis();
    }
}
