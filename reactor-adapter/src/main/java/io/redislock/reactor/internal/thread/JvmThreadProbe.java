package io.redislock.reactor.internal.thread;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.lang.management.ThreadMXBean;
import org.jspecify.annotations.Nullable;

/** Asks the module {@code java.management}. Without that module, or until it is loaded, every result is unknown. */
final class JvmThreadProbe implements ThreadProbe {

    private volatile @Nullable ThreadMXBean threads;

    /** Loads classes and a native library, so it must run on a thread that may block. */
    void load() {
        try {
            ThreadMXBean found = ManagementFactory.getThreadMXBean();
            if (found.isThreadCpuTimeSupported()) {
                // A first call links the native methods, and throws if they are not allowed.
                cpuNanosIfInJava(found, Thread.currentThread());
                threads = found;
            }
        } catch (LinkageError | RuntimeException absent) {
            // A thread that waits long for a processor then counts as stuck.
        }
    }

    @Override
    public long cpuNanosIfInJava(Thread thread) {
        ThreadMXBean loaded = threads;
        return loaded == null ? UNKNOWN : cpuNanosIfInJava(loaded, thread);
    }

    private static long cpuNanosIfInJava(ThreadMXBean threads, Thread thread) {
        // Without a stack trace, this needs no safepoint.
        ThreadInfo info = threads.getThreadInfo(thread.getId());
        return info == null || info.isInNative() ? UNKNOWN : threads.getThreadCpuTime(thread.getId());
    }
}
