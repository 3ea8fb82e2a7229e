package io.redislock.reactor.internal.overload;

/**
 * Works out how many bytes one cycle of a concurrent collector frees, which the JVM does not report. Not thread-safe.
 *
 * <p>It shows as the falls of the heap between readings, but not all of it: when the heap is exhausted, a freed page
 * goes straight to a thread that waits for one. So the calls that joined the backlog after the heap's peak are taken to
 * have allocated as much per call as those before it.
 */
final class FreedMemory {

    private record Reading(long used, long backlog) {
    }

    private final Reading first;
    private Reading peak;
    private Reading last;
    private long falls;

    /** Takes the first reading. What the cycle has freed before it is missed. */
    FreedMemory(long used, long backlog) {
        first = new Reading(used, backlog);
        peak = first;
        last = first;
    }

    void observe(long used, long backlog) {
        falls += Math.max(0, last.used() - used);
        last = new Reading(used, backlog);
        if (used > peak.used()) {
            peak = last;
        }
    }

    long bytes() {
        long joinedBeforePeak = peak.backlog() - first.backlog();
        if (joinedBeforePeak <= 0) {
            return falls;
        }
        double allocationPerBacklogByte = (double) (peak.used() - first.used()) / joinedBeforePeak;
        long allocatedSincePeak = (long) (allocationPerBacklogByte * (last.backlog() - peak.backlog()));
        return Math.max(falls, peak.used() + allocatedSincePeak - last.used());
    }
}
