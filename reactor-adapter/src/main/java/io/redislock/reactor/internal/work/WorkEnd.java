package io.redislock.reactor.internal.work;

import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Tells the release of a lock, through its context, that the work under the lock has ended by itself. Only then is it
 * known when nothing of the work runs any more.
 */
public enum WorkEnd {

    /** A {@code doFinally} in the work may still follow on the present thread. */
    ON_THIS_THREAD,
    /** Nothing of the work runs any more, as with a coroutine and its children. */
    ON_ALL_THREADS;

    /** A release that follows the end of the work. */
    public <T> Mono<T> followedBy(Mono<T> release) {
        return release.contextWrite(caller -> caller.put(WorkEnd.class, this));
    }

    /** The end that a release follows; {@code null} when it is not known whether the work has ended. */
    public static @Nullable WorkEnd before(ContextView release) {
        return release.getOrDefault(WorkEnd.class, null);
    }
}
