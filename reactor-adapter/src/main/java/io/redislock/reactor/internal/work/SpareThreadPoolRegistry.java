package io.redislock.reactor.internal.work;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;

/**
 * Provides fallback thread pools for the application's blocking functions that run under a lock. Such a function
 * normally runs on a Reactor scheduler, by default {@code boundedElastic}. It moves to a fallback pool if its scheduler
 * could deadlock, or if the default scheduler is busy. Otherwise the lock would stay held while the function waits for
 * a thread.
 *
 * <p>Each level of nesting has its own pool. A blocking function may take a second lock, and wait for an inner function
 * that runs under that lock. In a single pool, the inner function could be queued behind the outer function, and both
 * would wait forever.
 *
 * <p>One instance of this class creates platform threads. If the JVM supports virtual threads, a second creates those.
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

    /**
     * Returns the fallback thread pools that stand in for Reactor's {@code boundedElastic} scheduler. They use virtual
     * threads only if the application has switched that scheduler to virtual threads.
     *
     * <p>Virtual threads are not the default, because they can make a lock end too early. Cancelling a blocking
     * function interrupts its thread. On a virtual thread, the interrupt closes the socket that the function waits on.
     * A function that waits for a database commit then returns, and its lock is released while the commit is still
     * running.
     */
    static SpareThreadPoolRegistry forBoundedElastic() {
        return Schedulers.DEFAULT_BOUNDED_ELASTIC_ON_VIRTUAL_THREADS ? VIRTUAL : PLATFORM;
    }

    /**
     * Returns the thread pool for blocking functions at the given nesting level. The outermost function has level 0. If
     * it waits for a lock call that runs another blocking function, that function has level 1, and so on.
     */
    SpareThreadPool poolForNestingLevel(int level) {
        // A withLockCallable callback may call withLockCallable again, and block until the nested callback has run.
        // Nested callbacks use the pools above level 0. All outermost callbacks may be waiting like this at once, so
        // those pools may grow to one thread for each of them. With fewer threads, nested callbacks would wait in a
        // queue while holding their locks.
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
