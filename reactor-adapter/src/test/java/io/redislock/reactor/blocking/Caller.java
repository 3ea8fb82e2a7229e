package io.redislock.reactor.blocking;

import io.redislock.testsupport.Await;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** A call on a thread of its own. */
final class Caller<T> {

    final CompletableFuture<T> result = new CompletableFuture<>();
    final Thread thread;
    volatile boolean endedInterrupted;

    Caller(Callable<T> call) {
        thread = new Thread(() -> {
            try {
                T value = call.call();
                endedInterrupted = Thread.interrupted();
                result.complete(value);
            } catch (Throwable thrown) {
                endedInterrupted = Thread.interrupted();
                result.completeExceptionally(thrown);
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    /** Waits for the end of the call, and returns {@code null} if it has succeeded. */
    Throwable failure() {
        Await.until("the call ends", result::isDone);
        return result.handle((value, failure) -> failure).join();
    }
}
