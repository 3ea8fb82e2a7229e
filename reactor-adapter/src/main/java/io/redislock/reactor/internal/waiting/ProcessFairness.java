package io.redislock.reactor.internal.waiting;

import java.time.Duration;

/**
 * How long a process hands a lock on among its own callers before other processes have their turn. Not thread-safe.
 *
 * <p>Handing on within a process costs one round trip and no wait, so without a bound the other processes would never
 * get the lock. While no other process takes it in the pauses, the runs become longer, so that pauses cost little.
 */
final class ProcessFairness {

    private static final Duration SHORTEST = Duration.ofMillis(20);
    private static final int SHORTEST_COUNT = 256;
    /** How many times longer a run may become when no other process wants the lock. */
    private static final int LONGEST_FACTOR = 8;
    /** A process whose round trip is longer by this can still acquire the lock in a pause. */
    private static final Duration FARTHER = Duration.ofMillis(8);
    private static final Duration LONGEST_PAUSE = Duration.ofMillis(100);
    static final Duration LONGEST_GIVING_WAY = Duration.ofMillis(5);

    private int factor = 1;
    private long startNanos;
    private long lastNanos;
    private int handedOn;
    private long othersSince;

    /** @param nowNanos when this process first hands on a lock that it holds */
    ProcessFairness(long nowNanos) {
        this.startNanos = nowNanos;
        this.lastNanos = nowNanos;
    }

    /**
     * The lock was acquired in competition with other processes.
     *
     * @param afterPause whether those had a pause to acquire it first
     */
    void acquired(long nowNanos, boolean afterPause) {
        if (afterPause) {
            factor = Math.min(LONGEST_FACTOR, 2 * factor);
        }
        startNanos = nowNanos;
        lastNanos = nowNanos;
        handedOn = 0;
        othersSince = 0;
    }

    /** The lock was handed on within the process. */
    void handedOn(long nowNanos) {
        lastNanos = nowNanos;
        handedOn++;
    }

    boolean mayGoOn(long nowNanos) {
        return handedOn < factor * SHORTEST_COUNT && nowNanos - startNanos < factor * SHORTEST.toNanos();
    }

    /**
     * Another process holds the lock.
     *
     * @param another whether its lease is another one than the last time
     */
    void heldElsewhere(boolean another) {
        factor = 1;
        if (another) {
            othersSince++;
        }
    }

    /**
     * How long to let other processes go first when the lock becomes free. Pushes reach processes in the same order
     * each time, so without this the first two would get the lock in turn, and the others never. The time is halved
     * with each turn that others may have had since this process had the lock, so the process that has waited longest
     * goes first. The round trip is taken off, because a process far from Redis is late anyway.
     */
    long giveWayNanos(long nowNanos, long roundTripNanos) {
        if (othersSince == 0) {
            return 0;
        }
        long turns = Math.min(othersSince, (nowNanos - lastNanos) / SHORTEST.toNanos());
        return turns >= Long.SIZE ? 0 : Math.max(0, (LONGEST_GIVING_WAY.toNanos() >> turns) - roundTripNanos);
    }

    /**
     * For how long other processes can acquire the lock first: a push must reach them, and their attempt the server.
     * The pause is shorter than their runs. Otherwise this process would find the lock free after it, take the pause
     * for unused, and make its own runs longer.
     */
    static long pauseNanos(long roundTripNanos) {
        return Math.min(LONGEST_PAUSE.toNanos(), FARTHER.toNanos() + roundTripNanos);
    }
}
