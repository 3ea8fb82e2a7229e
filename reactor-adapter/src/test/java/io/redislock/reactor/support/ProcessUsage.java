package io.redislock.reactor.support;

import com.sun.management.OperatingSystemMXBean;
import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryType;
import java.lang.management.ThreadInfo;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.LongStream;

/**
 * What this process has used so far. Compilation and the collection of garbage are in the CPU time of the process, but
 * in that of no thread.
 */
public record ProcessUsage(long wallNanos, long cpuNanos, Map<Long, Long> cpuNanosByThread, long allocatedBytes) {

    private static final OperatingSystemMXBean SYSTEM =
            (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    private static final int COLLECTIONS = 4;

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

    /**
     * What a collection has left, without the buffers that other threads have taken since. The Serial collector leaves
     * some garbage in place in three of four full collections.
     */
    public static long usedHeap() {
        return LongStream.range(0, COLLECTIONS).map(collection -> {
            System.gc();
            return ManagementFactory.getMemoryPoolMXBeans().stream().filter(pool -> pool.getType() == MemoryType.HEAP)
                    .mapToLong(pool -> pool.getCollectionUsage().getUsed()).sum();
        }).min().orElseThrow();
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
