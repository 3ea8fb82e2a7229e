package io.redislock.reactor.internal.lettuce.command;

import java.util.Queue;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Holds commands back while Lettuce's request queue is full, because Lettuce rejects any command beyond its
 * {@code requestQueueSize}.
 */
public final class RequestQueueLimiter {

    /**
     * The places that are kept free for commands that bypass this limiter: the handshake, the setup of tracking and the
     * eviction check.
     */
    private static final int RESERVED_CAPACITY = 8;

    private final int capacity;
    private final Queue<StoreCommand<?>> unsent;
    private final Runnable sendMore;
    private final AtomicInteger usedCapacity = new AtomicInteger();

    public RequestQueueLimiter(int requestQueueSize, Queue<StoreCommand<?>> unsent, Runnable sendMore) {
        this.capacity = requestQueueSize - Math.min(RESERVED_CAPACITY, requestQueueSize / 4);
        this.unsent = unsent;
        this.sendMore = sendMore;
    }

    /** Returns {@code null} if no command waits or the first does not fit. A command takes up room until it ends. */
    public @Nullable StoreCommand<?> pollNextThatFits() {
        StoreCommand<?> next = pollAndReserveCapacity();
        if (next != null) {
            next.onComplete((reply, failure) -> {
                usedCapacity.addAndGet(-next.parts());
                if (!unsent.isEmpty()) {
                    sendMore.run();
                }
            });
        }
        return next;
    }

    /**
     * Two kinds of command are returned although they do not fit. One that has ended while it waited, for example by a
     * timeout, is returned at once. One that exceeds the whole capacity is returned once no place is in use, and
     * Lettuce may then reject it.
     */
    private synchronized @Nullable StoreCommand<?> pollAndReserveCapacity() {
        StoreCommand<?> next = unsent.peek();
        if (next == null || !next.isDone() && usedCapacity.get() > Math.max(0, capacity - next.parts())) {
            return null;
        }
        usedCapacity.addAndGet(next.parts());
        return unsent.poll();
    }
}
