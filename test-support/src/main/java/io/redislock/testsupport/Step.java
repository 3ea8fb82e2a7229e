package io.redislock.testsupport;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.publisher.Mono;

/**
 * A step of an application's work, such as a write, that lasts until the test ends it. It counts how its runs began and
 * ended. Once the test has called {@link #finish()} or {@link #fail}, later runs end at once in the same way, until
 * {@link #hold()}.
 */
public final class Step {

    private final AtomicInteger started = new AtomicInteger();
    private final AtomicInteger finished = new AtomicInteger();
    private final AtomicInteger cancelled = new AtomicInteger();
    private final AtomicInteger failed = new AtomicInteger();
    private volatile CompletableFuture<Boolean> gate = new CompletableFuture<>();

    /** Starts a run on each subscription. */
    public Mono<Void> run() {
        return Mono.create(sink -> {
            AtomicBoolean over = new AtomicBoolean();
            CompletableFuture<Boolean> outcome = begin();
            sink.onCancel(() -> endOnce(over, cancelled));
            outcome.whenComplete((open, error) -> {
                if (error == null && endOnce(over, finished)) {
                    sink.success();
                } else if (error != null && endOnce(over, failed)) {
                    sink.error(error);
                }
            });
        });
    }

    /** Blocks for one run. An interrupt counts as a cancel. */
    public void runBlocking() throws InterruptedException {
        try {
            begin().get();
            finished.incrementAndGet();
        } catch (InterruptedException interrupted) {
            cancelled.incrementAndGet();
            throw interrupted;
        } catch (ExecutionException failure) {
            failed.incrementAndGet();
            throw (RuntimeException) failure.getCause();
        }
    }

    /** Lets the running and all later runs succeed. */
    public void finish() {
        gate.complete(true);
    }

    /** Fails the running and all later runs. */
    public void fail(RuntimeException error) {
        gate.completeExceptionally(error);
    }

    /** Makes later runs wait again. A run that is still waiting then hangs until it is cancelled. */
    public void hold() {
        gate = new CompletableFuture<>();
    }

    /** Waits until at least so many runs have begun. */
    public void awaitStarted(int runs) {
        Await.until(runs + " runs have begun", () -> started() >= runs);
    }

    /** Waits until at least so many runs have succeeded. */
    public void awaitFinished(int runs) {
        Await.until(runs + " runs have finished", () -> finished() >= runs);
    }

    /** Waits until at least so many runs were cancelled or interrupted. */
    public void awaitCancelled(int runs) {
        Await.until(runs + " runs are cancelled", () -> cancelled() >= runs);
    }

    public int started() {
        return started.get();
    }

    public int finished() {
        return finished.get();
    }

    public int cancelled() {
        return cancelled.get();
    }

    public int running() {
        int ended = finished() + cancelled() + failed.get();
        return started() - ended;
    }

    @Override
    public String toString() {
        return started + " started, " + finished + " finished, " + cancelled + " cancelled";
    }

    private CompletableFuture<Boolean> begin() {
        CompletableFuture<Boolean> outcome = gate;
        started.incrementAndGet();
        return outcome;
    }

    private static boolean endOnce(AtomicBoolean over, AtomicInteger outcomes) {
        if (over.getAndSet(true)) {
            return false;
        }
        outcomes.incrementAndGet();
        return true;
    }
}
