package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.thread.Caller;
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
    private static final int MAX_STEPS = 500;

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

    public static Caller find(Object subscriber) {
        Object last = subscriber;
        try {
            for (int step = 0; step < MAX_STEPS && last instanceof Scannable link; step++) {
                Object next = link.scanUnsafe(Scannable.Attr.ACTUAL);
                // The last subscriber is not asked for its items, because a cache() would count them one by one.
                if (next == null || hasManyItems(link)) {
                    break;
                }
                last = next;
            }
        } catch (Throwable ofForeignSubscriber) {
            // The chain ends here. The signal must be delivered all the same.
        }
        return new Caller(last);
    }

    private static boolean hasManyItems(Scannable operator) {
        return operator.scanUnsafe(Scannable.Attr.BUFFERED) instanceof Integer items && items > MANY_ITEMS;
    }
}
