package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.LockCallable;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.spare.SpareThreadPoolRegistry;
import java.util.Objects;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.Exceptions;
import reactor.core.publisher.MonoSink;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * Runs one blocking function. A cancel interrupts the function, but the lock is released only after it has returned.
 *
 * <p>The lock is already held, so the function must get a thread quickly. It runs on the configured scheduler. If there
 * is none, or its threads must not block, it runs on {@code boundedElastic()}, or on a spare thread if that is slow to
 * start it.
 *
 * <p>Do not replace this class with {@code subscribeOn}. After a cancel, that operator returns the thread to
 * {@code boundedElastic()} as idle, so the next task would queue behind a function that is still running.
 */
final class BlockingWorkRunner<T> {

    private final RedisLock lock;
    private final LockCallable<? extends T> function;
    private final MonoSink<T> sink;
    private final WorkScope scope;
    private final int nestingLevel;
    private final Disposable.Composite queuedTasks = Disposables.composite();
    @GuardedBy("this")
    private @Nullable FunctionInterrupter interrupter;
    private volatile boolean cancelled;

    BlockingWorkRunner(RedisLock lock, LockCallable<? extends T> function, MonoSink<T> sink) {
        this.lock = lock;
        this.function = function;
        this.sink = sink;
        this.scope = Objects.requireNonNull(WorkScope.current(sink.contextView()), "scope");
        this.nestingLevel = BlockingWorkThreadMarker.chooseNestingLevel(sink.contextView());
    }

    void start() {
        sink.onCancel(this::cancel);
        Scheduler configured = scope.blockingScheduler();
        if (configured == null) {
            scheduleOnDefaultThreads();
        } else {
            scheduleOn(configured);
        }
    }

    private void scheduleOn(Scheduler configured) {
        QueuedLockHolderTask task = new QueuedLockHolderTask(scope.time(), lock.key(), () -> {
            if (Schedulers.isInNonBlockingThread()) {
                scheduleOnDefaultThreads();
            } else {
                callFunctionAndEmitResult(configured);
            }
        });
        try {
            queuedTasks.add(task.scheduleOn(
                    BlockingWorkThreadMarker.chooseDeadlockFreeScheduler(configured, nestingLevel,
                            sink.contextView())));
        } catch (RejectedExecutionException full) {
            sink.error(full);
        }
    }

    private void scheduleOnDefaultThreads() {
        Scheduler elastic = Schedulers.boundedElastic();
        Scheduler unblocked = BlockingWorkThreadMarker.chooseDeadlockFreeScheduler(elastic, nestingLevel,
                sink.contextView());
        QueuedLockHolderTask task = new QueuedLockHolderTask(scope.time(), lock.key(),
                () -> callFunctionAndEmitResult(elastic));
        queuedTasks.add(unblocked == elastic
                ? task.scheduleOnElasticOrSpare(
                        SpareThreadPoolRegistry.forBoundedElastic().poolForNestingLevel(nestingLevel))
                : task.scheduleOn(unblocked));
    }

    private void callFunctionAndEmitResult(Scheduler scheduler) {
        Disposable hold = scope.deferRelease(() -> cancelled || lock.loss().isPresent());
        T value = null;
        Throwable failure = null;
        boolean called = false;
        try {
            if (tryRegisterThread()) {
                WorkProtocol.requireHeld(new SingleLockGuard(lock));
                called = true;
                value = BlockingWorkThreadMarker.callWithThreadMarked(scope, scheduler, nestingLevel,
                        sink.contextView(), () -> function.call(lock));
                UnfinishedResults.checkResultOfBlockingFunction(value, scope);
            }
        } catch (Throwable thrown) {
            failure = thrown;
        }
        boolean awaited = unregisterThread();
        hold.dispose();
        if (failure == null) {
            sink.success(value);
        } else if (awaited) {
            sink.error(failure);
        } else if (called && !(Exceptions.unwrap(failure) instanceof InterruptedException)) {
            GuardedWork.logUnawaited(lock, failure);
        }
    }

    private synchronized boolean tryRegisterThread() {
        interrupter = FunctionInterrupter.begin();
        return !cancelled;
    }

    private synchronized boolean unregisterThread() {
        Objects.requireNonNull(interrupter, "registered").end();
        if (cancelled) {
            // Clear the interrupt, which was meant for the function and not for the release or the thread's next task.
            Thread.interrupted();
        }
        return !cancelled;
    }

    private void cancel() {
        synchronized (this) {
            cancelled = true;
            if (interrupter != null) {
                interrupter.interrupt();
            }
        }
        queuedTasks.dispose();
    }
}
