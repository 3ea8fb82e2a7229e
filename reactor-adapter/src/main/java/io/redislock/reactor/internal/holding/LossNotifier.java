package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.internal.operator.Steps;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * Notifies the subscribers of a lease when it is lost or released. A loss is delivered to each subscriber in a separate
 * task, so that a slow listener or subscriber cannot delay the cancellation of the work.
 */
final class LossNotifier implements Executor {

    /** The sink need not be serialized, because the {@code Lease} has already decided between loss and release. */
    private final Sinks.One<LockLoss> sink = Sinks.unsafe().one();
    private volatile @Nullable PendingLossHandlers announcement;
    private volatile Sinks.@Nullable Empty<Void> reportCompletion;

    /** Emits the reason for a loss, or completes empty if the lease is released first. */
    Mono<LockLoss> asMono() {
        return new MonoLosslessPublishOn<>(sink.asMono(), this);
    }

    /**
     * Delivers a signal to one subscriber: as a separate task from inside {@link #announceLoss}, and otherwise at once,
     * for example to a subscriber that arrives after the loss.
     */
    @Override
    public void execute(Runnable signal) {
        PendingLossHandlers current = announcement;
        if (current != null && current.thread == Thread.currentThread()) {
            current.submitHandler(signal);
        } else {
            signal.run();
        }
    }

    void completeWithoutLoss() {
        sink.tryEmitEmpty();
    }

    /**
     * A lease can be lost twice, by being revoked and then expiring. The subscribers get only the first reason.
     *
     * @param handlers runs {@code report} and each subscriber as separate tasks
     * @param report logs the loss and notifies the listeners
     * @param onAllHandled runs when all those tasks have returned
     */
    void announceLoss(LockLoss reason, Executor handlers, Runnable report, Runnable onAllHandled) {
        PendingLossHandlers started = new PendingLossHandlers(handlers, onAllHandled);
        Sinks.Empty<Void> done = Sinks.empty();
        reportCompletion = done;
        started.submitHandler(() -> {
            Steps.run(report);
            done.tryEmitEmpty();
        });
        announcement = started;
        try {
            sink.tryEmitValue(reason);
        } finally {
            announcement = null;
            started.countDown();
        }
    }

    /** Runs a task once the listeners have been notified of the loss, or at once if no loss is being announced. */
    void runAfterLossReport(Runnable task) {
        Sinks.Empty<Void> done = reportCompletion;
        if (done == null) {
            task.run();
        } else {
            done.asMono().subscribe(null, null, task);
        }
    }

    private static final class PendingLossHandlers {

        private final Thread thread = Thread.currentThread();
        /** Starts at one, so that it cannot reach zero before all handlers have been submitted. */
        private final AtomicInteger pendingHandlers = new AtomicInteger(1);
        private final Executor handlerExecutor;
        private final Runnable onAllHandled;

        PendingLossHandlers(Executor handlerExecutor, Runnable onAllHandled) {
            this.handlerExecutor = handlerExecutor;
            this.onAllHandled = onAllHandled;
        }

        void submitHandler(Runnable handler) {
            pendingHandlers.incrementAndGet();
            handlerExecutor.execute(() -> {
                Steps.run(handler);
                countDown();
            });
        }

        void countDown() {
            if (pendingHandlers.decrementAndGet() == 0) {
                onAllHandled.run();
            }
        }
    }
}
