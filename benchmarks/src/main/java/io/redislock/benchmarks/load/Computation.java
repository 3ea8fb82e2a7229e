package io.redislock.benchmarks.load;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;

/** Work that needs a processor. */
public final class Computation {

    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

    private Computation() {
    }

    /** Counts the thread's CPU time, because by the wall clock, more threads than processors would look faster. */
    public static boolean compute(long nanos) {
        if (nanos > 0) {
            long end = THREADS.getCurrentThreadCpuTime() + nanos;
            while (THREADS.getCurrentThreadCpuTime() < end) {
                Thread.onSpinWait();
            }
        }
        return true;
    }
}
