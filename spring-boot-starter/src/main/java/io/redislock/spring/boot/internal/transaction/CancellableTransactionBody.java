package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.WorkTracker;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * One run of a body, which can be cancelled at any time without cancelling Spring's transaction around it. After a
 * cancel, the body may still send statements from another thread, from coroutines that are unwinding, or from finishing
 * work, so {@link #awaitStopped} signals when it has stopped.
 */
final class CancellableTransactionBody {

    private final Sinks.Empty<Void> cancellation = Sinks.empty();
    private final Sinks.Empty<Void> subscribeReturned = Sinks.empty();
    private final WorkTracker tracker = new WorkTracker();
    private final BodyThreads threads = new BodyThreads();
    private volatile boolean cancelled;
    private volatile boolean started;
    private volatile boolean unfinished;

    /** If the cancel has already happened, the method is not called at all. */
    Flux<Object> runAndCompleteOnCancel(Publisher<Object> method) {
        if (cancelled) {
            subscribeReturned.tryEmitEmpty();
            return Flux.empty();
        }
        started = true;
        unfinished = true;
        return emitFatalErrorsAsSignals(method)
                .doOnNext(element -> threads.onElement())
                .doOnTerminate(() -> unfinished = cancelled)
                .takeUntilOther(cancellation.asMono())
                .contextWrite(context -> threads.observe(tracker.addToContext(context)));
    }

    /**
     * Reactor throws fatal errors, such as a {@code LinkageError}, instead of signalling them. Spring rolls back only
     * on a signal, so the transaction would otherwise stay open.
     */
    private Flux<Object> emitFatalErrorsAsSignals(Publisher<Object> method) {
        return Flux.from(subscriber -> {
            try {
                method.subscribe(subscriber);
            } catch (RuntimeException | Error fatal) {
                subscriber.onError(fatal);
            } finally {
                subscribeReturned.tryEmitEmpty();
            }
        });
    }

    /**
     * @param joined whether the body runs in its caller's transaction. After a cancel, it then leaves its finishing
     *     work to that transaction. The caller has gone on, and a late rollback to a savepoint would undo its writes.
     */
    Mono<Void> awaitStopped(boolean joined) {
        Mono<Void> work = tracker.awaitBeforeRollback();
        return subscribeReturned.asMono()
                .then(joined ? awaitUnlessCancelled(work).then(tracker.awaitCoroutines()) : work);
    }

    Mono<Void> awaitUnlessCancelled(Mono<Void> wait) {
        return wait.takeUntilOther(cancellation.asMono());
    }

    /** Unlink it when the transaction has ended, to prevent a leak. */
    WorkTracker tracker() {
        return tracker;
    }

    void cancel() {
        threads.addCurrent();
        cancelled = true;
        cancellation.tryEmitEmpty();
    }

    boolean isCancelled() {
        return cancelled;
    }

    boolean hasStarted() {
        return started;
    }

    /** Returns true while the body runs, and for good if it was cancelled while it ran. */
    boolean isUnfinished() {
        return unfinished;
    }

    boolean mayAnotherThreadSend() {
        return threads.mayAnotherThreadSend();
    }
}
