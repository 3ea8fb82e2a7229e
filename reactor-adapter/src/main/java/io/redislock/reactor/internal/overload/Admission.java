package io.redislock.reactor.internal.overload;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Time;
import java.util.function.LongPredicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides which calls this process takes on, and in which order their commands go to Redis.
 *
 * <p>A call is refused only when Redis or the pending limit cannot take it, and work that has begun comes first. At the
 * limit, three bounded reserves remain: for running work, for queries, and for other keys than those whose waiters have
 * filled it. Commands then queue for the {@link Window} of their server, where running work, queries and contended keys
 * get every other place. A call may spend its wait there; only the server's {@link Stalls} use up its command timeout.
 *
 * <p>The default limit would let pending calls take most of the heap, which the application may need itself. So it is
 * also reached while the {@link Heap} is nearly full, provided that the calls hold enough of it for refusals to help.
 */
public final class Admission {

    /**
     * The default limit is the heap divided by this. A pending call needs about 1.25 KB, not counting the caller's own
     * objects. One that waits behind another for the same key needs about 0.5 KB, and counts as half a call. One that
     * has joined a flight needs about 1.5 KB, and counts as one and a half.
     */
    private static final int HEAP_PER_CALL = 1536;
    /** However full the heap is, calls may take a sixteenth of the default limit, and this many at least. */
    private static final int ALWAYS_ADMITTED = 4096;
    /** A reading of the heap calls into the JVM several times. */
    private static final int CALLS_PER_READING = 64;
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

    /** What a pending call occupies: the first four make up the limit, and the others are the reserves. */
    public enum Slot { FIRST_OF_KEY, BEHIND_ANOTHER, JOINER, RESULT, OTHER_KEY, RUNNING_WORK, QUERY }

    private final LockStore store;
    private final LockListener listener;
    private final long limit;
    private final boolean followsHeap;
    private final Supplier<LongPredicate> heap;
    /** For the present backlog; {@code null} while there is none. */
    private @Nullable LongPredicate heapNearlyFull;
    private final long[] used = new long[Slot.values().length];
    private long pending;
    private int callsUntilReading;

    /** @param maxPending {@code null} for as many as the heap has room for */
    public Admission(LockStore store, @Nullable Integer maxPending, LockListener listener, Time time) {
        this(store, maxPending, listener, Heap.nearlyFull(time));
    }

    Admission(LockStore store, @Nullable Integer maxPending, LockListener listener, Supplier<LongPredicate> heap) {
        this.heap = heap;
        this.store = store;
        this.listener = listener;
        this.followsHeap = maxPending == null;
        this.limit = maxPending == null ? Runtime.getRuntime().maxMemory() / HEAP_PER_CALL : maxPending;
    }

    /**
     * Counts a call as pending until its slot is given to {@link #end}.
     *
     * @param waiting how many calls wait for this key already
     * @throws StoreFailure if the call is refused
     */
    public Slot admit(LockKey key, LockOptions options, Origin origin, int waiting) {
        return admit(key, options, origin, waiting, waiting == 0 ? Slot.FIRST_OF_KEY : Slot.BEHIND_ANOTHER);
    }

    /** @param wanted what the call occupies below the limit */
    public Slot admit(LockKey key, LockOptions options, Origin origin, int waiting, Slot wanted) {
        StoreFailure unreachable = store.unreachable(key, options.commandTimeout());
        if (unreachable != null) {
            throw unreachable;
        }
        Slot slot;
        boolean belowLimit;
        synchronized (this) {
            slot = occupy(origin, waiting, wanted);
            belowLimit = slot == null && load() < limit;
        }
        if (slot == null) {
            listener.refused(options.name(), key.name());
            throw StoreFailure.withoutEffect("too many calls are pending in this process" + (belowLimit
                    ? ", and the heap is nearly full: make fewer calls at once, raise -Xmx, or set maxPending"
                    : ": maxPending is " + limit), null);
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

    synchronized @Nullable Slot occupy(Origin origin, int waiting, Slot wanted) {
        long load = load();
        Slot slot = load < limit && !crowdsHeap(load) ? wanted : reserve(origin, waiting);
        if (slot != null) {
            used[slot.ordinal()]++;
            pending++;
        }
        return slot;
    }

    /** The pending calls, which the default limit weighs by their size. */
    private long load() {
        return pending + (followsHeap ? (used[Slot.JOINER.ordinal()] - used[Slot.BEHIND_ANOTHER.ordinal()]) / 2 : 0);
    }

    /** No refusal rests on an earlier reading. */
    private boolean crowdsHeap(long load) {
        long floor = Math.max(ALWAYS_ADMITTED, limit / 16);
        if (load < floor / 2) {
            heapNearlyFull = null;
        }
        if (!followsHeap || load < floor || --callsUntilReading > 0) {
            return false;
        }
        if (heapNearlyFull == null) {
            heapNearlyFull = heap.get();
        }
        boolean full = heapNearlyFull.test(load * HEAP_PER_CALL);
        callsUntilReading = full ? 0 : CALLS_PER_READING;
        return full;
    }

    private @Nullable Slot reserve(Origin origin, int waiting) {
        long behind = used[Slot.BEHIND_ANOTHER.ordinal()] + used[Slot.JOINER.ordinal()];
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
