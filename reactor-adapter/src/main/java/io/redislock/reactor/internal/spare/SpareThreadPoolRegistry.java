package io.redislock.reactor.internal.spare;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;

/**
 * The pools of spare threads. A blocking function moves to one if its scheduler could deadlock, or if
 * {@code boundedElastic()} is busy. Otherwise its lock would stay held while it waits for a thread.
 *
 * <p>Each level of nesting has its own pool, and the outermost functions have level 0. In a single pool, the outer
 * functions could occupy every thread while they wait for their nested calls, and deadlock.
 *
 * <p>One instance creates platform threads. If the JVM supports virtual threads, a second creates those.
 */
public final class SpareThreadPoolRegistry {

    /**
     * The normal maximum size of one pool, which {@link #poolForNestingLevel} raises for nested functions. It is a
     * little more than the 200 request threads of a typical servlet container.
     */
    public static final int THREADS_PER_LEVEL = 256;

    private static final AtomicInteger THREAD_COUNTER = new AtomicInteger();
    /** Called by reflection, because the library is compiled for Java 17. */
    private static final @Nullable Method IS_VIRTUAL_METHOD = findIsVirtualMethod();

    // Neither kind of thread inherits thread-locals, because it serves all callers and not only its creator.
    private static final SpareThreadPoolRegistry PLATFORM =
            new SpareThreadPoolRegistry(task -> new Thread(null, task, "", 0, false));
    /** This is the same instance as {@link #PLATFORM} if the JVM has no virtual threads. */
    private static final SpareThreadPoolRegistry VIRTUAL = createVirtualIfSupported();

    /**
     * The number of blocking functions of level 0 that are running on this instance's kind of thread, whether spare or
     * not. {@code BlockingWorkThreadMarker} counts them.
     */
    public final AtomicInteger runningTopLevelFunctions = new AtomicInteger();
    private final ThreadFactory factory;
    private final Map<Integer, SpareThreadPool> poolsByLevel = new ConcurrentHashMap<>();

    private SpareThreadPoolRegistry(ThreadFactory factory) {
        this.factory = factory;
    }

    public static SpareThreadPoolRegistry virtualOrPlatformMatching(Thread thread) {
        try {
            return IS_VIRTUAL_METHOD != null && (Boolean) IS_VIRTUAL_METHOD.invoke(thread) ? VIRTUAL : PLATFORM;
        } catch (ReflectiveOperationException unsupported) {
            return PLATFORM;
        }
    }

    /**
     * Uses virtual threads only if the application has switched {@code boundedElastic()} to them, because they can make
     * a lock end too early. On a virtual thread, the interrupt of a cancel closes the socket that the function waits
     * on. A function that waits for a commit then returns, and its lock is released while the commit is still running.
     */
    public static SpareThreadPoolRegistry forBoundedElastic() {
        return Schedulers.DEFAULT_BOUNDED_ELASTIC_ON_VIRTUAL_THREADS ? VIRTUAL : PLATFORM;
    }

    public SpareThreadPool poolForNestingLevel(int level) {
        // All outermost functions may wait for a nested one at once, so the pools above level 0 may grow to one thread
        // for each. With fewer threads, nested functions would queue while holding their locks.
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
