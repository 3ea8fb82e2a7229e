package io.redislock.reactor.internal.work;

import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * The part of a {@link WorkScope} that is needed only by work that is cancelled, has special terms for that, or
 * belongs to a clean-up. It is created on first use, because the default limit on pending calls depends on their
 * size.
 */
final class WorkCancellation {

    /** The transactions that wait for finishing work, but are not in its Reactor context. */
    volatile List<WorkTracker> transactionTrackers = List.of();
    /** Whether the call was made by a clean-up of the enclosing work. */
    volatile boolean startedByCleanUp;
    /** Whether the work is a stream that gets only the short part of a default drain. */
    volatile boolean possiblyEndless;
    volatile boolean overdue;

    private final Sinks.Empty<Void> returned = Sinks.empty();
    private volatile Sinks.@Nullable Empty<Void> ignored;
    private volatile boolean begun;
    /** It is not volatile, because it matters only to the thread that wrote it. */
    private @Nullable Thread cancellingThread;

    void markFinishOnCancel() {
        ignored = Sinks.empty();
    }

    boolean finishesOnCancel() {
        return ignored != null;
    }

    void onIgnored() {
        Objects.requireNonNull(ignored, "finishing").tryEmitEmpty();
    }

    Mono<Void> whenIgnored() {
        Sinks.Empty<Void> signal = ignored;
        return signal == null ? Mono.never() : signal.asMono();
    }

    void run(Runnable cancel) {
        begun = true;
        cancellingThread = Thread.currentThread();
        try {
            cancel.run();
        } finally {
            cancellingThread = null;
            returned.tryEmitEmpty();
        }
    }

    void markReturned() {
        begun = true;
        returned.tryEmitEmpty();
    }

    boolean hasBegun() {
        return begun;
    }

    boolean isRunningOnThisThread() {
        return cancellingThread == Thread.currentThread();
    }

    Mono<Void> whenReturned() {
        return returned.asMono();
    }
}
