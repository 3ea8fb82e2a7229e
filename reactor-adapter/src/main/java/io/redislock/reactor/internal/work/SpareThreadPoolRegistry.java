package io.redislock.reactor.internal.work;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;

/**
 * Provides fallback thread pools for blocking functions that run under a lock. A function moves to such a pool if its
 * usual scheduler is busy or could deadlock. Waiting for that scheduler would keep the lock held and block other
 * callers.
 *
 * <p>Each level of nesting has its own pool. A blocking function may take a second lock, and wait for an inner function
 * that runs under that lock. In a single pool, the inner function could be queued behind the outer function, and both
 * would wait forever.
 *
 * <p>This class has two instances: one creates platform threads, and the other creates virtual threads. Virtual threads
 * are used only if the application already uses them for the usual scheduler, because they carry a risk. Cancelling a
 * function interrupts its thread, and interrupting a virtual thread closes the socket that it waits on. A function that
 * waits for a database commit could then return and release its lock while the commit is still running.
 */
final class SpareThreadPoolRegistry {

    /**
     * The normal maximum size of one fallback thread pool for blocking functions. The value is a little more than the
     * 200 request threads of a typical servlet container.
     */
    static final int THREADS_PER_LEVEL = 256;

    private static final AtomicInteger THREAD_COUNTER = new AtomicInteger();
    /**
     * The method {@code Thread.isVirtual}; {@code null} if the JVM has no virtual threads. It is called by reflection,
     * because the library is compiled for Java 17.
     */
    private static final @Nullable Method IS_VIRTUAL_METHOD = findIsVirtualMethod();

    private static final SpareThreadPoolRegistry PLATFORM =
            new SpareThreadPoolRegistry(task -> new Thread(null, task, "", 0, false));
    private static final SpareThreadPoolRegistry VIRTUAL = createVirtualIfSupported();

    /**
     * The number of the application's blocking functions that are running under a lock, not counting functions nested
     * in others. Platform threads and virtual threads each have their own count.
     */
    final AtomicInteger runningTopLevelFunctions = new AtomicInteger();
    private final ThreadFactory factory;
    private final Map<Integer, SpareThreadPool> poolsByLevel = new ConcurrentHashMap<>();

    private SpareThreadPoolRegistry(ThreadFactory factory) {
        this.factory = factory;
    }

    static SpareThreadPoolRegistry virtualOrPlatformMatching(Thread thread) {
        try {
            return IS_VIRTUAL_METHOD != null && (Boolean) IS_VIRTUAL_METHOD.invoke(thread) ? VIRTUAL : PLATFORM;
        } catch (ReflectiveOperationException unsupported) {
            return PLATFORM;
        }
    }

    static SpareThreadPoolRegistry forBoundedElastic() {
        return Schedulers.DEFAULT_BOUNDED_ELASTIC_ON_VIRTUAL_THREADS ? VIRTUAL : PLATFORM;
    }

    /**
     * Returns the thread pool for blocking functions at the given nesting level. The outermost function has level 0. If
     * it waits for a lock call that runs another blocking function, that function has level 1, and so on.
     */
    SpareThreadPool poolForNestingLevel(int level) {
        // All running outermost functions may make a nested lock call at the same time, and each call needs a thread.
        // So a pool for nested calls may grow to one thread per outermost function.
        return poolsByLevel.computeIfAbsent(level, absent ->
                new SpareThreadPool(this::newThread, () -> level == 0 ? THREADS_PER_LEVEL
                        : Math.max(THREADS_PER_LEVEL, runningTopLevelFunctions.get())));
    }

    private Thread newThread(Runnable task) {
        Thread thread = factory.newThread(task);
        thread.setName("redislock-spare-" + THREAD_COUNTER.incrementAndGet());
        thread.setDaemon(true);
        return thread;
    }

    private static @Nullable Method findIsVirtualMethod() {
        try {
            return Thread.class.getMethod("isVirtual");
        } catch (NoSuchMethodException unsupported) {
            return null;
        }
    }

    private static SpareThreadPoolRegistry createVirtualIfSupported() {
        try {
            Class<?> builder = Class.forName("java.lang.Thread$Builder");
            Object virtual = Thread.class.getMethod("ofVirtual").invoke(null);
            builder.getMethod("inheritInheritableThreadLocals", boolean.class).invoke(virtual, false);
            return new SpareThreadPoolRegistry((ThreadFactory) builder.getMethod("factory").invoke(virtual));
        } catch (ReflectiveOperationException unsupported) {
            return PLATFORM;
        }
    }
}
