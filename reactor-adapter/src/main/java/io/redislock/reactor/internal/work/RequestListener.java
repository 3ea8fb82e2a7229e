package io.redislock.reactor.internal.work;

/** What the server's side of a {@link RequestWork} is told. Any thread may call these methods. */
public interface RequestListener {

    RequestListener NONE = new RequestListener() {
    };

    /** Until this call, the request must be left as it would be without the library. Racing calls may repeat it. */
    default void onFirstLockCall() {
    }

    /** A lock call is about to emit this result, although the request has been abandoned. */
    default void onLateResult(Object result) {
    }

    /**
     * A lock call drops what its work has emitted, because the request has been abandoned.
     *
     * @param ofStream whether the work may emit more
     * @param discardHooks must be run once
     */
    default void onDropped(Object value, boolean ofStream, Runnable discardHooks) {
        discardHooks.run();
    }
}
