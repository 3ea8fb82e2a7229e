package io.redislock.test.internal;

import io.redislock.reactor.internal.time.TimeSource;
import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * The time source of the in-memory locks. It uses Reactor's clock and timers, except that a loss which a test causes is
 * announced on the test's own thread. On a timer, the announcement would race with the test's next line, and the work
 * could take another step after its lock was lost.
 *
 * <p>The announcement is queued until the test's change has returned, because it runs the application's cancel
 * handlers, and the engine may notice the loss under a monitor.
 */
public final class InMemoryTimeSource extends ReactorClock implements TimeSource {

    private final ThreadLocal<@Nullable Queue<Runnable>> pendingAnnouncements = new ThreadLocal<>();

    /** Runs a test's change to the store, such as deleting a key. A loss handler may call this method again. */
    public void runAndAnnounceLosses(Runnable change) {
        Queue<Runnable> enclosing = pendingAnnouncements.get();
        Queue<Runnable> announcements = new ArrayDeque<>();
        pendingAnnouncements.set(announcements);
        try {
            change.run();
            while (!announcements.isEmpty()) {
                announcements.remove().run();
            }
        } finally {
            pendingAnnouncements.set(enclosing);
        }
    }

    @Override
    public void scheduleLossAnnouncement(Runnable announcement) {
        Queue<Runnable> announcements = pendingAnnouncements.get();
        if (announcements == null) {
            TimeSource.super.scheduleLossAnnouncement(announcement);
        } else {
            announcements.add(announcement);
        }
    }

    @Override
    public Scheduler timerScheduler() {
        return Schedulers.parallel();
    }
}
