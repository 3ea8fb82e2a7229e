package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.thread.Caller;
import java.util.Objects;
import reactor.core.Scannable;
import reactor.util.context.ContextView;

/**
 * Finds the {@link Caller} of a signal by walking down its chain of subscribers, so use it only for a signal that
 * moves. The caller is the first operator that has many items in progress, such as a job's {@code flatMap}, or else the
 * last subscriber. The last one alone would not do, because a job and requests may be merged into one stream.
 *
 * <p>The library's subscribers are {@link Scannable} where such a walk passes through them.
 */
public final class CallerLookup {

    /** A narrower operator cannot fill the queue by itself, but many of them in one job can. */
    private static final int MANY_ITEMS = 16;

    private CallerLookup() {
    }

    /**
     * @param context that of the acquisition. The subscribers through which {@code withLock} acquires and releases do
     *     not lead to its caller, so the walk then starts at the subscriber of that call.
     */
    public static Caller find(ContextView context, Object subscriber) {
        WorkScope scope = CallContext.of(context).acquiringScope();
        Object ofWork = scope == null ? null : scope.subscriber();
        return find(ofWork == null ? subscriber : ofWork);
    }

    /** The last subscriber is not asked for its items, because a {@code cache()} would count them one by one. */
    public static Caller find(Object subscriber) {
        return new Caller(SubscriberChain.DOWNSTREAM.walkUntil(subscriber, CallerLookup::hasManyItems));
    }

    /** Returns the subscriber that a call's result ends up at. For a coroutine or a thread, that is its scope. */
    public static Object findLast(ContextView context, Object subscriber) {
        return SubscriberChain.DOWNSTREAM.walkUntil(findFirst(context, subscriber),
                EnclosingRequest.Provider.class::isInstance);
    }

    /** Returns where the chain that leads to {@link #findLast} begins. */
    public static Object findFirst(ContextView context, Object subscriber) {
        WorkScope scope = CallContext.of(context).acquiringScope();
        return scope == null ? subscriber : Objects.requireNonNullElse(scope.subscriber(), scope);
    }

    private static boolean hasManyItems(Object subscriber) {
        return subscriber instanceof Scannable operator
                && operator.scanUnsafe(Scannable.Attr.BUFFERED) instanceof Integer items && items > MANY_ITEMS;
    }
}
