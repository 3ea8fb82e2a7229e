package io.redislock.spring.boot.internal.transaction;

import io.redislock.spring.boot.internal.coroutine.RunningCoroutines;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * One run of a transactional method, which can be cancelled without cancelling Spring's transaction around it.
 *
 * <p>A cancel only requests that the method stop. The method may still be running on another thread, or have coroutines
 * that are unwinding, and either can send further statements. {@link #awaitStopped} therefore signals when the method
 * has really stopped.
 */
final class CancellableTransactionBody {

    private final Sinks.Empty<Void> cancellation = Sinks.empty();
    /**
     * Completes when {@code subscribe()} on the transactional method's publisher has returned. By then, the method has
     * sent all the database statements that it sends on the subscribing thread.
     */
    private final Sinks.Empty<Void> subscribeReturned = Sinks.empty();
    private final RunningCoroutines coroutines = new RunningCoroutines();
    private volatile boolean cancelled;
    private volatile boolean unfinished;

    /**
     * Relays the signals of the method's publisher until {@link #cancel} is called, and then completes. If the cancel
     * has already happened, the method is not called at all.
     */
    Flux<Object> runAndCompleteOnCancel(Publisher<Object> method) {
        if (cancelled) {
            subscribeReturned.tryEmitEmpty();
            return Flux.empty();
        }
        unfinished = true;
        return emitFatalErrorsAsSignals(method)
                .doOnTerminate(() -> unfinished = cancelled)
                .takeUntilOther(cancellation.asMono())
                .contextWrite(coroutines::addToContext);
    }

    /**
     * Catches an exception that {@code subscribe()} on the method's publisher throws, and passes it to {@code onError}.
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
     * Completes when the transactional method has really stopped running after a cancel or a failure. The method's code
     * may still be executing inside {@code subscribe()} on the method's publisher, or in coroutines. So the returned
     * {@code Mono} waits until {@code subscribe()} has returned and all the method's coroutines have ended.
     */
    Mono<Void> awaitStopped() {
        return subscribeReturned.asMono().then(coroutines.awaitAllEnded());
    }

    /** Cancels the method. This may be called before the method starts, while it runs, or after it has ended. */
    void cancel() {
        cancelled = true;
        cancellation.tryEmitEmpty();
    }

    boolean isCancelled() {
        return cancelled;
    }

    /** Runs the action when the method is cancelled, or at once if it has been cancelled already. */
    void doOnCancel(Runnable action) {
        cancellation.asMono().subscribe(null, null, action);
    }

    /**
     * Returns true while the transactional method is running. If the method is cancelled while it runs, the result
     * stays true for good.
     */
    boolean isUnfinished() {
        return unfinished;
    }

    /**
     * Prevents a memory leak, and must be called when the transaction has ended. This transaction has a tracker, an
     * object that lists its running coroutines. The tracker links to that of an enclosing transaction or locked call,
     * if there is one, and this method clears that link. Otherwise, a Reactor context that outlives the transaction
     * would keep all the enclosing trackers in memory.
     */
    void clearReferenceToEnclosingTracker() {
        coroutines.clearReferenceToEnclosingTracker();
    }
}
