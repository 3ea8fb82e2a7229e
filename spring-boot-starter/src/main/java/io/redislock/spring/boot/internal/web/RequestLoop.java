package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.thread.OffloadedTask;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;

/**
 * The event loop of a request's connection, to which the results of its lock calls return. The response is then encoded
 * by the thread that writes it, as it is without a lock, and does not hold up the replies to other calls.
 *
 * <p>Delivery must not depend on that loop, which may be blocked waiting for this very result. A parked loop is
 * therefore bypassed, and another thread takes over if the loop is slow to start the delivery.
 *
 * <p>The loop serves other connections too, so it is <i>spared</i> a request's further results in two cases:
 * <ul>
 * <li>The request's calls overlap, as in a batch. One result could leave the loop draining a whole {@code flatMap}.
 * <li>The request has called a lock, or ended its work, on a thread that may block. The steps after it may block too.
 * </ul>
 */
final class RequestLoop {

    /** Longer than a task waits on a loop that is merely busy. */
    private static final Duration PATIENCE = Duration.ofMillis(50);

    private final Thread thread;
    private final Executor loop;
    private final BooleanSupplier isOnAnyEventLoop;
    private final AtomicBoolean resultIsDue = new AtomicBoolean();
    private final AtomicReference<@Nullable Delivery> waiting = new AtomicReference<>();
    private volatile boolean spared;
    private volatile boolean callerMayBlock;

    RequestLoop(Thread thread, Executor loop, BooleanSupplier isOnAnyEventLoop) {
        this.thread = thread;
        this.loop = loop;
        this.isOnAnyEventLoop = isOnAnyEventLoop;
    }

    void onOutermostLockGranted() {
        if (resultIsDue.getAndSet(true)) {
            spared = true;
        }
    }

    /**
     * A caller on {@code parallel()} also spares the loop. Its later steps may call {@code join()}, which is harmless
     * there but would stall an event loop.
     */
    void onLockCall() {
        if (!isOnEventLoopOrInItsPlace()) {
            spared = true;
            if (!Schedulers.isInNonBlockingThread()) {
                callerMayBlock = true;
            }
        }
    }

    void onWorkEnded() {
        if (!isOnEventLoopOrInItsPlace() && !Schedulers.isInNonBlockingThread()) {
            spared = true;
        }
    }

    private boolean isOnEventLoopOrInItsPlace() {
        return isOnAnyEventLoop.getAsBoolean() || OffloadedTask.isRunning();
    }

    /**
     * Returns false, and runs nothing, if the loop should not get the result.
     *
     * @param late runs the delivery if the caller may block, or if the loop does not start it in time. It may be called
     *     on a timer thread.
     */
    boolean tryDeliver(Runnable result, Deadlines deadlines, Executor late) {
        resultIsDue.set(false);
        if (callerMayBlock) {
            late.execute(result); // The current thread may be the Redis connection's event loop.
            return true;
        }
        // An idle loop waits for its sockets in native code, which counts as runnable.
        if (spared || thread == Thread.currentThread() || thread.getState() != Thread.State.RUNNABLE) {
            return false;
        }
        Delivery delivery = new Delivery(result, late);
        if (!waiting.compareAndSet(null, delivery)) {
            return false;
        }
        deadlines.set(delivery, PATIENCE);
        try {
            loop.execute(delivery);
        } catch (RejectedExecutionException shutDown) {
            delivery.due();
        }
        return true;
    }

    private final class Delivery extends Deadline implements Runnable {

        private final Runnable result;
        private final Executor late;

        Delivery(Runnable result, Executor late) {
            this.result = result;
            this.late = late;
        }

        @Override
        public void run() {
            if (tryClaim()) {
                new OffloadedTask(result).run();
            }
        }

        @Override
        protected void due() {
            if (tryClaim()) {
                late.execute(result);
            }
        }

        private boolean tryClaim() {
            unset();
            return waiting.compareAndSet(this, null);
        }
    }
}
