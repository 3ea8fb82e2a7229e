package io.redislock.reactor.internal.thread;

import org.jspecify.annotations.Nullable;

/**
 * Whose turn a task uses in a {@link FairQueue}: a request, or a job with all its items.
 *
 * <p>Never put a caller in a Reactor context. A lease keeps its context, and a subscriber may refer to the handle,
 * which would then be renewed although the application has dropped it.
 *
 * @param identity is compared by reference, because it may be the application's own object
 */
public record Caller(Object identity) {

    /** The tasks that have no caller of their own share this one, and so keep their order. */
    public static final Caller NONE = new Caller(new Object());

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Caller caller && caller.identity == identity;
    }

    @Override
    public int hashCode() {
        return System.identityHashCode(identity);
    }
}
