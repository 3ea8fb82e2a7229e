package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.time.Time;
import java.time.Duration;

import io.redislock.spring.boot.internal.coroutine.RunningCoroutines;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** One run of the method inside a transaction. Cancels it, and knows when it can no longer send a statement. */
final class TransactionBody {

    /**
     * Between the stop of a cancelled body and the rollback. Another thread may be about to send a statement; if the
     * ROLLBACK overtook it, it would run in auto-commit mode. Nothing signals that an asynchronous step is done, so
     * this is a margin of several scheduler time slices.
     */
    private static final Duration ROLLBACK_DELAY = Duration.ofMillis(50);

    private final Sinks.Empty<Void> cancellation = Sinks.empty();
    /** The subscribe call has returned, and with it the statements that it sent synchronously. */
    private final Sinks.Empty<Void> subscribed = Sinks.empty();
    private final RunningCoroutines coroutines = new RunningCoroutines();
    private final Time time;
    private volatile boolean cancelled;
    private volatile boolean unfinished;

    TransactionBody(Time time) {
        this.time = time;
    }

    /** Mirrors the method, but completes on {@link #cancel}. After that, does not call the method at all. */
    Flux<Object> run(Publisher<Object> method) {
        if (cancelled) {
            subscribed.tryEmitEmpty();
            return Flux.empty();
        }
        unfinished = true;
        return signallingFatalErrors(method)
                .doOnTerminate(() -> unfinished = cancelled)
                .takeUntilOther(cancellation())
                .contextWrite(coroutines::within);
    }

    void cancel() {
        cancelled = true;
        cancellation.tryEmitEmpty();
    }

    boolean isCancelled() {
        return cancelled;
    }

    Mono<Void> cancellation() {
        return cancellation.asMono();
    }

    /** For a method that was cancelled or has failed: completes when it is off the stack and its coroutines ended. */
    Mono<Void> stopped() {
        return subscribed.asMono().then(coroutines.ended());
    }

    /** For a method that has stopped: leaves time for the statements that a cancel has cut off from it. */
    Mono<Void> statementsSent() {
        return unfinished ? time.pause(ROLLBACK_DELAY).then() : Mono.empty();
    }

    void close() {
        coroutines.close();
    }

    /** Reactor throws these at the thread that began the transaction, so Spring would never roll back. */
    private Flux<Object> signallingFatalErrors(Publisher<Object> method) {
        return Flux.from(subscriber -> {
            try {
                method.subscribe(subscriber);
            } catch (RuntimeException | Error fatal) {
                subscriber.onError(fatal);
            } finally {
                subscribed.tryEmitEmpty();
            }
        });
    }
}
