package io.redislock.spring.boot.internal.coroutine;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Tracks the running coroutines of a locked call or a transaction, including those of the calls and transactions nested
 * in it. This class can be loaded without Kotlin.
 */
public final class RunningCoroutines {

    private final Set<Mono<Void>> endSignals = Collections.synchronizedSet(new HashSet<>());
    private volatile @Nullable RunningCoroutines enclosing;

    public Context addToContext(Context caller) {
        enclosing = caller.getOrDefault(RunningCoroutines.class, null);
        return caller.put(RunningCoroutines.class, this);
    }

    /** Completes when no tracked coroutine is running, including any that start during the wait. */
    public Mono<Void> awaitAllEnded() {
        return Mono.defer(() -> {
            List<Mono<Void>> ends = new ArrayList<>(endSignals);
            return ends.isEmpty() ? Mono.empty() : Mono.when(ends).then(awaitAllEnded());
        });
    }

    /**
     * Call this when the tracked call or transaction has ended. A Reactor context may keep this tracker alive for
     * longer, and the link would then keep all outer trackers in memory.
     */
    public void unlinkFromEnclosing() {
        enclosing = null;
    }

    /** Dispose of the result when the coroutine has ended. */
    static Disposable registerCoroutine(ContextView context) {
        Sinks.Empty<Void> ending = Sinks.empty();
        Mono<Void> end = ending.asMono();
        List<RunningCoroutines> trackers = new ArrayList<>();
        RunningCoroutines innermost = context.getOrDefault(RunningCoroutines.class, null);
        for (RunningCoroutines tracker = innermost; tracker != null; tracker = tracker.enclosing) {
            tracker.endSignals.add(end);
            trackers.add(tracker);
        }
        return () -> {
            trackers.forEach(tracker -> tracker.endSignals.remove(end));
            ending.tryEmitEmpty();
        };
    }
}
