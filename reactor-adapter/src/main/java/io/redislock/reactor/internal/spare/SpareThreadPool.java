package io.redislock.reactor.internal.spare;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * A thread pool for tasks that hold a lock and cannot wait for their usual scheduler. It grows up to a limit, and never
 * rejects a task. Idle threads end soon, so the pool need not be closed.
 *
 * <p>Each thread that takes a task starts or wakes the next thread, because the submitter may be the timer or an event
 * loop, which must not be held up by starting hundreds of threads.
 */
public final class SpareThreadPool implements Scheduler {

    /** A blocking function may make several calls in a row, which would otherwise each start a new thread. */
    private static final Duration KEEP_ALIVE_TIME = Duration.ofMillis(100);
    private static final Duration THREAD_START_RETRY_DELAY = Duration.ofSeconds(1);

    private final ThreadFactory factory;
    private final IntSupplier maxThreads;
    @GuardedBy("this")
    private final Set<Runnable> queue = new LinkedHashSet<>();
    private final SynchronousQueue<Boolean> idleThreadWakeUps = new SynchronousQueue<>();
    @GuardedBy("this")
    private int threadCount;
    /** Whether a thread has been started or woken, and has not yet polled the queue. */
    @GuardedBy("this")
    private boolean threadStarting;

    SpareThreadPool(ThreadFactory factory, IntSupplier maxThreads) {
        this.factory = factory;
        this.maxThreads = maxThreads;
    }

    /**
     * Wraps a task so that it runs with the state that Reactor's schedulers would capture from the current thread: the
     * context class loader, and whatever the schedule hooks carry over, such as a trace in a thread-local.
     */
    public static Runnable captureThreadContext(Runnable task) {
        Runnable hooked = Schedulers.onSchedule(task);
        ClassLoader loader = Thread.currentThread().getContextClassLoader();
        return () -> {
            Thread.currentThread().setContextClassLoader(loader);
            hooked.run();
        };
    }

    @Override
    public Disposable schedule(Runnable task) {
        return submitWithoutHooks(captureThreadContext(task));
    }

    /** Disposing the result removes the task from the queue, but never interrupts a task that has started. */
    public Disposable submitWithoutHooks(Runnable task) {
        synchronized (this) {
            queue.add(task);
        }
        wakeOrStartThread();
        return () -> remove(task);
    }

    private synchronized void remove(Runnable task) {
        queue.remove(task);
    }

    private void wakeOrStartThread() {
        synchronized (this) {
            if (threadStarting || queue.isEmpty()) {
                return;
            }
            threadStarting = idleThreadWakeUps.offer(true);
            if (threadStarting || threadCount >= maxThreads.getAsInt()) {
                return;
            }
            threadStarting = true;
            threadCount++;
        }
        try {
            factory.newThread(this::runWorkerLoop).start();
        } catch (OutOfMemoryError noMoreThreads) {
            // The tasks stay queued, as they do when the pool is at its limit.
            synchronized (this) {
                threadStarting = false;
                threadCount--;
            }
            TimeSource.SYSTEM.schedule(this::wakeOrStartThread, THREAD_START_RETRY_DELAY);
        }
    }

    private void runWorkerLoop() {
        boolean woken = true;
        do {
            runQueuedTasks(woken);
            woken = awaitWakeUp();
        } while (woken || !tryRetireThread());
    }

    private void runQueuedTasks(boolean woken) {
        for (Runnable task = pollTask(woken); task != null; task = pollTask(false)) {
            wakeOrStartThread();
            try {
                task.run();
            } catch (Throwable thrown) {
                LOCK_LOG.warn("A task on a spare thread threw", thrown);
            }
        }
    }

    private boolean awaitWakeUp() {
        try {
            return idleThreadWakeUps.poll(KEEP_ALIVE_TIME.toNanos(), TimeUnit.NANOSECONDS) != null;
        } catch (InterruptedException endEarly) {
            return false;
        }
    }

    /**
     * A task can arrive just after this thread has stopped waiting. If the pool is at its limit, no new thread is
     * started for that task, so this thread must stay and run it.
     */
    private synchronized boolean tryRetireThread() {
        if (!queue.isEmpty()) {
            return false;
        }
        threadCount--;
        return true;
    }

    private synchronized @Nullable Runnable pollTask(boolean woken) {
        // Clear any interrupt that is left from the previous task.
        Thread.interrupted();
        if (woken) {
            threadStarting = false;
        }
        Iterator<Runnable> oldest = queue.iterator();
        if (!oldest.hasNext()) {
            return null;
        }
        Runnable task = oldest.next();
        oldest.remove();
        return task;
    }

    @Override
    public Worker createWorker() {
        return Schedulers.fromExecutor(this::schedule, true).createWorker();
    }
}
