package io.redislock.reactor.waiting;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Records when the machine did not run even a thread that has nothing else to do. That thread is independent of the
 * locks, so a delay that they cause is never taken for a pause.
 */
final class MachinePauses implements AutoCloseable {

    private static final long TICK_MILLIS = 10;
    /** A shorter gap between two ticks is ordinary scheduling. */
    private static final long SHORTEST_PAUSE_NANOS = Duration.ofMillis(200).toNanos();

    private final List<Pause> pauses = new CopyOnWriteArrayList<>();
    private final ScheduledExecutorService ticker = Executors.newSingleThreadScheduledExecutor();
    private long lastTickNanos = System.nanoTime();

    MachinePauses() {
        ticker.scheduleWithFixedDelay(this::tick, 0, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void tick() {
        long now = System.nanoTime();
        if (now - lastTickNanos >= SHORTEST_PAUSE_NANOS) {
            pauses.add(new Pause(lastTickNanos, now));
        }
        lastTickNanos = now;
    }

    /** Returns how long the machine paused between two readings of {@link System#nanoTime}. */
    Duration between(long fromNanos, long toNanos) {
        return Duration.ofNanos(pauses.stream().mapToLong(pause -> pause.overlapNanos(fromNanos, toNanos)).sum());
    }

    @Override
    public void close() {
        ticker.shutdownNow();
    }

    private record Pause(long beganNanos, long endedNanos) {

        long overlapNanos(long fromNanos, long toNanos) {
            return Math.max(0, Math.min(endedNanos, toNanos) - Math.max(beganNanos, fromNanos));
        }
    }
}
