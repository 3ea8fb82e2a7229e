package io.redislock.reactor.internal.queue;

import io.redislock.reactor.internal.store.QueueStore;

/**
 * When a process that hands a lock on among its own callers pauses for processes that are not in the queue (rule 9):
 * those of an earlier release, other libraries, and all of them where the server cannot keep a queue. Without a pause
 * they would never find the key free. The interval doubles while no one uses the pauses. Not thread-safe.
 */
final class ProcessFairness {

    private static final long LONGEST_WITHOUT_QUEUE_NANOS = 8 * Turn.RUN_NANOS;
    private static final long LONGEST_NANOS = QueueStore.RENEWAL.toNanos();
    /**
     * A process whose round trip is longer than ours by this much can still acquire the lock in a pause. It is less
     * than half a run, or the lock would be free again after the other's run, and the pause would look unused.
     */
    private static final long FARTHER_NANOS = Turn.RUN_NANOS * 2 / 5;

    private long runNanos;
    private long startNanos;
    private boolean pausing;

    /** @param nowNanos when this process first hands on a lock that it holds */
    ProcessFairness(long nowNanos, boolean hasQueue) {
        this.startNanos = nowNanos;
        this.runNanos = hasQueue ? LONGEST_NANOS : Turn.RUN_NANOS;
    }

    /** A pause lasts long enough for the notification to reach the others, and their attempt the server. */
    void released(long nowNanos, boolean hasQueue, long roundTripNanos) {
        if (nowNanos - startNanos >= Math.min(runNanos, hasQueue ? LONGEST_NANOS : LONGEST_WITHOUT_QUEUE_NANOS)) {
            pausing = true;
            startNanos = nowNanos + Math.min(Turn.MEMORY_NANOS, FARTHER_NANOS + roundTripNanos);
            runNanos = Math.min(LONGEST_NANOS, 2 * runNanos);
        }
    }

    long pauseEndNanos() {
        return startNanos;
    }

    void heldElsewhere() {
        if (pausing) {
            runNanos = Turn.RUN_NANOS;
        }
    }

    /** @param afterOthers whether another process has held the lock in between */
    void acquired(long nowNanos, boolean afterOthers) {
        if (afterOthers) {
            startNanos = nowNanos;
        }
        pausing &= nowNanos < startNanos;
    }
}
