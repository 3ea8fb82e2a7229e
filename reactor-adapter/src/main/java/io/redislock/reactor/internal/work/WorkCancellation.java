package io.redislock.reactor.internal.work;

import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * The part of a {@link WorkScope} that only a cancel needs. It is created on first use, because the default limit on
 * pending calls depends on their size.
 */
final class WorkCancellation {

    /** Exists only for finishing work. */
    volatile Sinks.@Nullable Empty<Void> ignored;
    /** These transactions wait for finishing work, but are not in its Reactor context. */
    volatile List<WorkTracker> transactionTrackers = List.of();
    /** Whether the call was made by a clean-up of the enclosing work. */
    volatile boolean startedByCleanUp;

    private final Sinks.Empty<Void> returned = Sinks.empty();
    private volatile boolean begun;
    /** It is not volatile, because it matters only to the thread that wrote it. */
    private @Nullable Thread cancellingThread;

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

    boolean hasBegun() {
        return begun;
    }

    boolean wasBegunByOtherThread() {
        return begun && cancellingThread != Thread.currentThread();
    }

    Mono<Void> whenReturned() {
        return returned.asMono();
    }
}
