package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.thread.OffloadedTask;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * The event loop of a request's connection, to which the results of its lock calls return. The response is then encoded
 * by the thread that writes it, as it is without a lock, and does not hold up the replies to other calls.
 *
 * <p>A result must not depend on that loop, which may be waiting for this very result. A loop that is parked therefore
 * gets none, and one that is slow to start a result loses it to another thread. A loop also gets only one result of a
 * request at a time, so that a batch of items neither runs on a single thread nor starves the other connections.
 */
public final class RequestLoop {

    /** Longer than a task waits on a loop that is merely busy. */
    private static final Duration PATIENCE = Duration.ofMillis(50);

    private final Thread thread = Thread.currentThread();
    private final Executor loop;
    private final AtomicReference<@Nullable Delivery> waiting = new AtomicReference<>();

    /** This must be called on the given event loop. */
    public RequestLoop(Executor loop) {
        this.loop = loop;
    }

    /** An idle loop waits for its sockets in native code, which counts as runnable. */
    boolean canTakeResult() {
        return thread != Thread.currentThread() && waiting.get() == null && thread.getState() == Thread.State.RUNNABLE;
    }

    /** @param elsewhere gets the result if the loop does not. It may be called on a timer thread. */
    public void deliver(Runnable result, Deadlines deadlines, Executor elsewhere) {
        Delivery delivery = new Delivery(result, elsewhere);
        if (!waiting.compareAndSet(null, delivery)) {
            elsewhere.execute(result);
            return;
        }
        deadlines.set(delivery, PATIENCE);
        try {
            loop.execute(delivery);
        } catch (RejectedExecutionException shutDown) {
            delivery.due();
        }
    }

    private final class Delivery extends Deadline implements Runnable {

        private final Runnable result;
        private final Executor elsewhere;

        Delivery(Runnable result, Executor elsewhere) {
            this.result = result;
            this.elsewhere = elsewhere;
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
                elsewhere.execute(result);
            }
        }

        private boolean tryClaim() {
            unset();
            return waiting.compareAndSet(this, null);
        }
    }
}
