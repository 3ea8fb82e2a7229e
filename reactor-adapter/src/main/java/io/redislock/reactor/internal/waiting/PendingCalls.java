package io.redislock.reactor.internal.waiting;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.store.Unavailable;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** Counts the calls that wait for a lock or for Redis, and refuses those beyond the limit. */
public final class PendingCalls {

    /** A call takes about two thirds of this, without what its caller keeps, and half as much if its key is in use. */
    private static final int HEAP_PER_CALL = 1536;
    private static final int WHOLE = 2;
    private static final int HALF = 1;
    /** Queries may exceed the limit by this many, so that waiters for a busy key do not fail a health check. */
    static final int QUERY_RESERVE = 64;

    private final long limit;
    private final boolean followsHeap;
    private final LockListener listener;
    private final AtomicLong count = new AtomicLong();

    /** @param configured {@code null} for as many as the heap has room for */
    public PendingCalls(@Nullable Integer configured, LockListener listener) {
        this.followsHeap = configured == null;
        this.limit = configured == null ? Runtime.getRuntime().maxMemory() / HEAP_PER_CALL : configured;
        this.listener = listener;
    }

    int weight(boolean keyInUse) {
        return followsHeap && keyInUse ? HALF : WHOLE;
    }

    /** Counts a call until {@link #end} and returns {@code null}, or returns the error that refuses it. */
    @Nullable LockUnavailableException begin(LockKey key, LockOptions options, int weight) {
        return begin(key, options, weight, 0);
    }

    @Nullable LockUnavailableException begin(LockKey key, LockOptions options, int weight, int reserve) {
        for (long before = count.get(); before < WHOLE * (limit + reserve); before = count.get()) {
            if (count.compareAndSet(before, before + weight)) {
                return null;
            }
        }
        listener.refused(options.name(), key.name());
        return Unavailable.unavailable(key, "too many calls are pending in this process: maxPending is " + limit,
                false);
    }

    void end(int weight) {
        count.addAndGet(-weight);
    }
}
