package io.redislock.reactor.internal.overload;

/**
 * Estimates the live data during one backlog, under a collector that has one generation and runs beside the
 * application. All sizes are in bytes. Not thread-safe.
 *
 * <p>A cycle of such a collector frees nothing that was allocated while it ran, so it can leave a half-live heap full.
 * Only what was there when the previous cycle ended has really survived. The rest shows as growth of the heap between
 * readings, and is subtracted. Of that rest, the calls that have joined the backlog are known to be live, and count at
 * once: ZGC can run out of memory before another cycle has confirmed them.
 */
final class Survivors {

    private long cycles;
    private long used;
    private long backlogAtLastCycle;
    private long allocatedSinceLastCycle;

    /** What the last cycle left, if it ended during this backlog. The estimate never exceeds it. */
    private long ceiling;
    private long survivorsBesideBacklog;

    /** Takes the number of cycles before the backlog, and what the last of them left. */
    Survivors(long cycles, long left) {
        this.cycles = cycles;
        this.used = left;
    }

    /** Takes a reading, and returns the estimate: zero until a cycle has ended. */
    long estimate(long cyclesNow, long left, long usedNow, long backlog) {
        if (cyclesNow != cycles) {
            observe(left);
            survivorsBesideBacklog = left - allocatedSinceLastCycle - backlogAtLastCycle;
            ceiling = left;
            cycles = cyclesNow;
            backlogAtLastCycle = backlog;
            allocatedSinceLastCycle = 0;
        }
        observe(usedNow);
        return Math.max(0, Math.min(ceiling, survivorsBesideBacklog + backlog));
    }

    private void observe(long usedNow) {
        allocatedSinceLastCycle += Math.max(0, usedNow - used);
        used = usedNow;
    }
}
