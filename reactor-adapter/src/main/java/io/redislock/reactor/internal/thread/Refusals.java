package io.redislock.reactor.internal.thread;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;

/**
 * Postpones the error of a call that fails while it is being subscribed to. A caller that retries at once would
 * otherwise never give its thread back, and that may be the event loop that running work or the reconnect needs.
 *
 * <p>Postponed errors must not pile up in a surge. So if many are waiting, or the process is overloaded, most go to
 * their callers directly, which also slows those down. One in {@value #SAMPLE_INTERVAL} is still postponed, and that
 * is enough to interrupt a loop.
 */
public final class Refusals {

    /** This is the default concurrency of {@code flatMap}, which pauses only when all its calls are waiting. */
    static final int MAX_WAITING = 256;
    static final int SAMPLE_INTERVAL = 16;

    private final InlineOrOffloadExecutor threads;
    private final BooleanSupplier overloaded;
    private final AtomicInteger waiting = new AtomicInteger();
    private final AtomicInteger surplus = new AtomicInteger();

    public Refusals(InlineOrOffloadExecutor threads, BooleanSupplier overloaded) {
        this.threads = threads;
        this.overloaded = overloaded;
    }

    /** Closing does not wait for a postponed signal, because a loop always has one. */
    public void deliver(Runnable signal) {
        boolean crowded = waiting.get() >= MAX_WAITING || overloaded.getAsBoolean();
        if (crowded && surplus.incrementAndGet() % SAMPLE_INTERVAL != 0) {
            signal.run();
            return;
        }
        waiting.incrementAndGet();
        threads.runAfterCallerHasReturned(() -> {
            waiting.decrementAndGet();
            signal.run();
        });
    }
}
