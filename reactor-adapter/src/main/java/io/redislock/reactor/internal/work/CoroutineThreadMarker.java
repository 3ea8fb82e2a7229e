package io.redislock.reactor.internal.work;

import org.jspecify.annotations.Nullable;

/**
 * Names the work of the coroutine that is running on this thread, for a blocking transaction, which has no Reactor
 * context. {@code ThreadMarkingElement} and the starter's {@code CoroutineEndWatcher} keep it up to date. Unlike
 * {@link BlockingWorkThreadMarker}, it does not make a call nested, because a coroutine on an event loop can run
 * unrelated subscribers.
 */
public final class CoroutineThreadMarker {

    private static final ThreadLocal<@Nullable WorkScope> CURRENT = new ThreadLocal<>();

    private CoroutineThreadMarker() {
    }

    /** The work may have ended. */
    public static @Nullable WorkScope scopeOfCurrentThread() {
        return CURRENT.get();
    }

    /** Returns the previous scope, which the caller must restore. */
    public static @Nullable WorkScope swapCurrent(@Nullable WorkScope scope) {
        WorkScope previous = CURRENT.get();
        CURRENT.set(scope);
        return previous;
    }
}
