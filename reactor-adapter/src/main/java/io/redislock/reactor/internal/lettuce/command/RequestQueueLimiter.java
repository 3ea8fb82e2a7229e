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
     * The number of places in Lettuce's request queue that are kept free for commands that bypass this limiter. Those
     * commands perform the handshake, enable client tracking and check the server's eviction policy. In a small queue,
     * only a quarter of the places are kept free.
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

    /**
     * Removes and returns the first unsent command if Lettuce's queue has room for it, and otherwise returns
     * {@code null}. The command counts against the capacity until it ends.
     */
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
     * Removes and returns the first unsent command, and reserves room for it in Lettuce's request queue. Returns
     * {@code null} if there is no command or no room. A command may consist of several Redis commands, such as SET and
     * PTTL, and needs one place for each.
     *
     * <p>Two kinds of command are returned even though they do not fit:
     * <ul>
     * <li>A command that was cancelled while it waited, for example by a timeout, is returned at once.
     * <li>A command that needs more places than this limiter's whole capacity is returned once no place is in use.
     *     Lettuce may then reject it.
     * </ul>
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
