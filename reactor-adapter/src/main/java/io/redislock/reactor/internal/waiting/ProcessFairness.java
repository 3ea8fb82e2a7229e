package io.redislock.reactor.internal.waiting;

import java.time.Duration;

/**
 * When a process that hands a lock on among its own callers pauses for processes that are not in the queue: those of
 * an earlier release, other libraries, and all of them where the server cannot keep a queue. Without a pause they would
 * never find the key free. While none uses the pauses, they become rare. Not thread-safe.
 */
final class ProcessFairness {

    private static final long LONGEST_WITHOUT_QUEUE_NANOS = 8 * Turn.RUN_NANOS;
    private static final long LONGEST_NANOS = Duration.ofSeconds(1).toNanos();
    /** A process whose round trip is longer by this can still acquire the lock in a pause. */
    private static final Duration FARTHER = Duration.ofMillis(8);
    private static final Duration LONGEST_PAUSE = Duration.ofMillis(100);

    private long runNanos;
    private long startNanos;

    /** @param nowNanos when this process first hands on a lock that it holds */
    ProcessFairness(long nowNanos, boolean hasQueue) {
        this.startNanos = nowNanos;
        this.runNanos = hasQueue ? LONGEST_NANOS : Turn.RUN_NANOS;
    }

    /**
     * The lock was acquired in competition with other processes.
     *
     * @param afterPause whether those had a pause to acquire it first
     */
    void acquired(long nowNanos, boolean afterPause) {
        if (afterPause) {
            runNanos = Math.min(LONGEST_NANOS, 2 * runNanos);
        }
        startNanos = nowNanos;
    }

    boolean mayGoOn(long nowNanos, boolean hasQueue) {
        return nowNanos - startNanos < (hasQueue ? runNanos : Math.min(runNanos, LONGEST_WITHOUT_QUEUE_NANOS));
    }

    /** Another process has taken the lock in a pause. */
    void pauseWasUsed() {
        runNanos = Turn.RUN_NANOS;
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
