package io.redislock.reactor.internal.thread;

import java.util.concurrent.Executor;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * Chooses the thread for the application's code: its work, subscribers, listeners and cancel handlers. Any of that code
 * may be slow, and must not hold up a thread that other locks depend on.
 *
 * <p>The default methods run everything on the current thread, which suits in-memory locks and simulations.
 */
public interface InlineOrOffloadExecutor extends Executor {

    /**
     * Runs the application's code on the current thread, unless that could delay other locks. The code is not run on
     * one of the library's timer threads, or on an event loop whose current iteration has already spent too long in
     * application code.
     *
     * @param key the key of the lock that the code belongs to, for log messages; empty if there is no such lock
     * @return false if the code was not run, in which case the caller should pass it to {@link #runOnOtherThread}
     */
    default boolean tryRunOnCurrentThread(String key, Runnable code) {
        code.run();
        return true;
    }

    /** Returns whether the current thread is one of the library's timers, which must not run application code. */
    default boolean isOnTimerThread() {
        return false;
    }

    /**
     * Runs application code on another thread, for when {@link #tryRunOnCurrentThread} has returned false. Tasks
     * normally start in the order of submission. The default implementation has no other thread, and runs the code
     * directly.
     */
    default void runOnOtherThread(Runnable code) {
        code.run();
    }

    /**
     * Runs the application's handler for a lost lock on a thread pool that is reserved for such handlers. If a slow
     * handler holds up others, the pool normally adds threads within a few milliseconds. The default implementation has
     * no pool, and runs the handler directly.
     */
    default void offloadLossHandler(Runnable handler) {
        handler.run();
    }

    /** Runs application code that belongs to no particular lock, on the current thread if possible. */
    @Override
    default void execute(Runnable code) {
        if (!tryRunOnCurrentThread("", code)) {
            runOnOtherThread(code);
        }
    }

    /** Waits briefly for queued log lines to be written, because they would be lost if the JVM exited now. */
    default Mono<Void> awaitQueuedLogLines() {
        return Mono.empty();
    }

    /** Keeps the library's threads alive, even when idle, until the returned {@code Disposable} is disposed. */
    default Disposable retainThreads() {
        return Disposables.disposed();
    }
}
