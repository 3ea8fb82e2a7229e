package io.redislock.reactor.support;

import com.sun.management.OperatingSystemMXBean;
import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * What this process has used so far. Compilation and the collection of garbage are in the CPU time of the process, but
 * in that of no thread.
 */
public record ProcessUsage(long wallNanos, long cpuNanos, Map<Long, Long> cpuNanosByThread, long allocatedBytes) {

    private static final OperatingSystemMXBean SYSTEM =
            (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    private static final int COLLECTIONS = 3;

    public static ProcessUsage now() {
        long[] threads = THREADS.getAllThreadIds();
        Map<Long, Long> cpuNanos = new HashMap<>();
        long allocatedBytes = 0;
        for (long thread : threads) {
            cpuNanos.put(thread, Math.max(0, THREADS.getThreadCpuTime(thread)));
            allocatedBytes += Math.max(0, THREADS.getThreadAllocatedBytes(thread));
        }
        return new ProcessUsage(System.nanoTime(), SYSTEM.getProcessCpuTime(), cpuNanos, allocatedBytes);
    }

    /** The bytes of the heap that are still in use after a collection. */
    public static long usedHeap() {
        long least = Long.MAX_VALUE;
        for (int i = 0; i < COLLECTIONS; i++) {
            System.gc();
            least = Math.min(least, ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed());
        }
        return least;
    }

    public Duration wallSince(ProcessUsage earlier) {
        return Duration.ofNanos(wallNanos - earlier.wallNanos);
    }

    public Duration cpuSince(ProcessUsage earlier) {
        return Duration.ofNanos(cpuNanos - earlier.cpuNanos);
    }

    /** By the threads that live now and whose names begin so. */
    public Duration cpuSince(ProcessUsage earlier, String threadNames) {
        long nanos = 0;
        for (ThreadInfo thread : THREADS.getThreadInfo(THREADS.getAllThreadIds())) {
            if (thread != null && thread.getThreadName().startsWith(threadNames)) {
                nanos += cpuNanosByThread.getOrDefault(thread.getThreadId(), 0L)
                        - earlier.cpuNanosByThread.getOrDefault(thread.getThreadId(), 0L);
            }
        }
        return Duration.ofNanos(nanos);
    }

    /** By the threads that live now. */
    public long allocatedSince(ProcessUsage earlier) {
        return allocatedBytes - earlier.allocatedBytes;
    }
}
