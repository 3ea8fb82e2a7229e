package io.redislock.reactor.internal.overload;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import org.jspecify.annotations.Nullable;
import reactor.core.Exceptions;

/**
 * Decides which calls this process takes on, and in which order their commands go to Redis.
 *
 * <p>A call is refused only when Redis or the pending limit cannot take it, and work that has begun comes first. At the
 * limit, three bounded reserves remain: for running work, for queries, and for other keys than those whose waiters have
 * filled it. Commands then queue for the {@link Window} of their server, where running work, queries and contended keys
 * get every other place. A call may spend its wait there; only the server's {@link Stalls} use up its command timeout.
 */
public final class Admission {

    /**
     * The default limit is the heap divided by this. A pending call needs about 1.25 KB, not counting the caller's own
     * objects. One that waits behind another for the same key needs about 0.5 KB, and counts as half a call.
     */
    private static final int HEAP_PER_CALL = 1536;
    private static final int SMALLEST_RESERVE = 64;
    private static final int LARGEST_RESERVE = 2048;

    /** Where a call comes from. Health checks are queries. */
    public enum Origin {
        NEW_WORK, RUNNING_WORK, QUERY;

        /** @param begun whether the caller holds locks already, or was admitted before */
        public static Origin ofAcquisition(boolean begun) {
            return begun ? RUNNING_WORK : NEW_WORK;
        }
    }

    /** What a pending call occupies: the first three make up the limit, and the others are the reserves. */
    public enum Slot { FIRST_OF_KEY, BEHIND_ANOTHER, RESULT, OTHER_KEY, RUNNING_WORK, QUERY }

    private final LockStore store;
    private final LockListener listener;
    private final long limit;
    private final boolean followsHeap;
    private final long[] used = new long[Slot.values().length];
    private long pending;

    /** @param maxPending {@code null} for as many as the heap has room for */
    public Admission(LockStore store, @Nullable Integer maxPending, LockListener listener) {
        this.store = store;
        this.listener = listener;
        this.followsHeap = maxPending == null;
        this.limit = maxPending == null ? Runtime.getRuntime().maxMemory() / HEAP_PER_CALL : maxPending;
    }

    /**
     * Counts a call as pending until its slot is given to {@link #end}.
     *
     * @param waiting how many calls wait for this key already
     * @throws io.redislock.LockUnavailableException if the call is refused
     */
    public Slot admit(LockKey key, LockOptions options, Origin origin, int waiting) {
        StoreFailure unreachable = store.unreachable(key, options.commandTimeout());
        if (unreachable != null) {
            throw Exceptions.propagate(Unavailable.unavailable(key, unreachable));
        }
        Slot slot = occupy(origin, waiting);
        if (slot == null) {
            listener.refused(options.name(), key.name());
            throw Unavailable.unavailable(key, "too many calls are pending in this process: maxPending is " + limit,
                    false);
        }
        return slot;
    }

    /**
     * Sends a command of an admitted call, now or later.
     *
     * @param contended whether other calls or processes wait for its outcome too
     */
    public void send(Ticket ticket, LockKey key, Origin origin, boolean contended) {
        Window window = store instanceof Windowed servers ? servers.window(key) : null;
        ticket.enter(window, contended || origin != Origin.NEW_WORK);
    }

    /** How many calls may be made early, to save round trips, without crowding out others. Can be negative. */
    public synchronized long spare() {
        return Math.min(limit / 2 - pending, LARGEST_RESERVE - used[Slot.FIRST_OF_KEY.ordinal()]);
    }

    /** Counts a finished call as pending again, while its result waits for a thread. It is never refused. */
    public synchronized Slot admitResult() {
        used[Slot.RESULT.ordinal()]++;
        pending++;
        return Slot.RESULT;
    }

    public synchronized void end(Slot slot) {
        used[slot.ordinal()]--;
        pending--;
    }

    synchronized @Nullable Slot occupy(Origin origin, int waiting) {
        Slot slot = free(origin, waiting);
        if (slot != null) {
            used[slot.ordinal()]++;
            pending++;
        }
        return slot;
    }

    private @Nullable Slot free(Origin origin, int waiting) {
        long behind = used[Slot.BEHIND_ANOTHER.ordinal()];
        if (pending - (followsHeap ? behind / 2 : 0) < limit) {
            return waiting == 0 ? Slot.FIRST_OF_KEY : Slot.BEHIND_ANOTHER;
        }
        return switch (origin) {
            // The key's own waiters are subtracted, so that one busy key cannot fill this reserve as well.
            case NEW_WORK -> within(Slot.OTHER_KEY, Math.min(LARGEST_RESERVE, (behind + 1) / 2) - waiting);
            case RUNNING_WORK ->
                    within(Slot.RUNNING_WORK, Math.max(SMALLEST_RESERVE, Math.min(LARGEST_RESERVE, limit)));
            case QUERY -> within(Slot.QUERY, SMALLEST_RESERVE);
        };
    }

    private @Nullable Slot within(Slot reserve, long size) {
        return used[reserve.ordinal()] < size ? reserve : null;
    }
}
