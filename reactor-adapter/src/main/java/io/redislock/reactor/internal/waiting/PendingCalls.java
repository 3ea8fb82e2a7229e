package io.redislock.reactor.internal.waiting;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.store.Unavailable;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** Counts the calls that wait for a lock or for Redis, and refuses those beyond the limit. */
public final class PendingCalls {

    private final int limit;
    private final LockListener listener;
    private final AtomicInteger count = new AtomicInteger();

    public PendingCalls(int limit, LockListener listener) {
        this.limit = limit;
        this.listener = listener;
    }

    /** Counts a call until {@link #end} and returns {@code null}, or returns the error that refuses it. */
    @Nullable LockUnavailableException begin(LockKey key, LockOptions options) {
        for (int before = count.get(); before < limit; before = count.get()) {
            if (count.compareAndSet(before, before + 1)) {
                return null;
            }
        }
        listener.refused(options.name(), key.name());
        return Unavailable.unavailable(key, "too many calls are pending in this process: maxPending is " + limit,
                false);
    }

    void end() {
        count.decrementAndGet();
    }
}
