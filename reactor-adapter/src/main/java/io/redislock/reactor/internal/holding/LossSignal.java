package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.reactor.internal.operator.MonoSignalOn;
import io.redislock.reactor.internal.operator.Steps;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * The end of a lease, for its subscribers. A loss reaches each of them in a task of its own, so that neither a slow
 * listener nor a slow subscriber keeps the work running.
 */
final class LossSignal implements Executor {

    /** Needs no serializing: the lease decides whether it was lost or released first. */
    private final Sinks.One<LockLoss> sink = Sinks.unsafe().one();
    private volatile @Nullable Announcement announcement;
    private volatile Sinks.@Nullable Empty<Void> reported;

    /** Emits the reason once lost; completes empty once released before that. */
    Mono<LockLoss> asMono() {
        return new MonoSignalOn<>(sink.asMono(), this);
    }

    /** Delivers one subscriber's signal. A subscriber that comes after the announcement gets the reason at once. */
    @Override
    public void execute(Runnable signal) {
        Announcement present = announcement;
        if (present != null && present.thread == Thread.currentThread()) {
            present.add(signal);
        } else {
            signal.run();
        }
    }

    void released() {
        sink.tryEmitEmpty();
    }

    /**
     * Announces a loss. The subscribers get only the first.
     *
     * @param report tells the log and the listeners
     * @param afterwards runs when the report and all subscribers have returned
     */
    void announce(LockLoss reason, Executor handlers, Runnable report, Runnable afterwards) {
        Announcement begun = new Announcement(handlers, afterwards);
        Sinks.Empty<Void> done = Sinks.empty();
        reported = done;
        begun.add(() -> {
            Steps.run(report);
            done.tryEmitEmpty();
        });
        announcement = begun;
        try {
            sink.tryEmitValue(reason);
        } finally {
            announcement = null;
            begun.countDown();
        }
    }

    /** Runs a task at once, or else when the listeners have heard of the loss that is being announced. */
    void afterReport(Runnable task) {
        Sinks.Empty<Void> done = reported;
        if (done == null) {
            task.run();
        } else {
            done.asMono().subscribe(null, null, task);
        }
    }

    private static final class Announcement {

        private final Thread thread = Thread.currentThread();
        /** One more than there are handlers, until all are added. */
        private final AtomicInteger running = new AtomicInteger(1);
        private final Executor handlers;
        private final Runnable afterwards;

        Announcement(Executor handlers, Runnable afterwards) {
            this.handlers = handlers;
            this.afterwards = afterwards;
        }

        void add(Runnable handler) {
            running.incrementAndGet();
            handlers.execute(() -> {
                Steps.run(handler);
                countDown();
            });
        }

        void countDown() {
            if (running.decrementAndGet() == 0) {
                afterwards.run();
            }
        }
    }
}
