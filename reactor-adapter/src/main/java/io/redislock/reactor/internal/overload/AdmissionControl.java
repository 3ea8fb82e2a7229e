package io.redislock.reactor.internal.overload;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.overload.heap.HeapPressureCheck;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.function.LongPredicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Protects this process and Redis from overload, in two steps.
 *
 * <p>First, this class accepts or refuses each call. An accepted call is <i>pending</i> until it has a result. A call
 * is refused in three cases:
 * <ul>
 * <li>Redis is unreachable.</li>
 * <li>The number of pending calls has reached the limit {@code maxPending}.</li>
 * <li>Many calls are pending, and the heap is nearly full. This case applies only with the default {@code maxPending},
 *     which is so high that memory can run out first.</li>
 * </ul>
 *
 * <p>In the last two cases, a few extra calls of these kinds are still accepted:
 * <ul>
 * <li>calls from work that has already begun, such as code that holds one lock and needs another;</li>
 * <li>queries, such as health checks;</li>
 * <li>calls for keys with few waiters, so that the waiters for one popular key cannot shut out all other keys.</li>
 * </ul>
 *
 * <p>Second, this class passes the commands of accepted calls to the server's {@link InFlightLimiter}. The limiter
 * queues them while the server has too many unanswered commands. If the server keeps answering, a command may stay
 * queued until its caller's maximum wait for the lock has passed. These commands get priority in the queue:
 * <ul>
 * <li>commands of queries, and of work that has already begun;</li>
 * <li>commands for a key that other callers are waiting for too, because a delay would hold up those callers as
 *     well.</li>
 * </ul>
 */
public final class AdmissionControl {

    /**
     * The bytes of heap that are budgeted for one pending call, such as a call that is waiting for its lock. By
     * default, the number of pending calls is limited to the maximum heap divided by this number.
     *
     * <p>An ordinary call needs about 1.25 KB, not counting the caller's own objects. A call that waits behind another
     * for the same key needs about 0.5 KB, and counts as half a call. A call that shares another caller's
     * {@code singleFlight} computation needs about 1.5 KB, and counts as one and a half.
     */
    private static final int HEAP_BYTES_PER_CALL = 1536;
    /**
     * While fewer calls than this are waiting for a lock or a result, a nearly full heap is no reason to refuse new
     * calls. If {@code pendingLimit / 16} is greater, that number applies instead.
     */
    private static final int MIN_ADMITTED_CALLS = 4096;
    /** The heap is checked only once in this many calls, because each check calls into the JVM several times. */
    private static final int CALLS_PER_HEAP_READING = 64;
    private static final int MIN_RESERVE_SIZE = 64;
    private static final int MAX_RESERVE_SIZE = 2048;

    /**
     * The origin of a call, which decides its priority under overload. {@code QUERY} is for calls that only read,
     * including health checks.
     */
    public enum CallOrigin {
        NEW_WORK, RUNNING_WORK, QUERY;

        /**
         * Classifies a call that acquires a lock as running work or new work. Running work gets priority under
         * overload.
         *
         * @param workHasBegun whether the call continues work that has already started, such as a call from inside a
         *     {@code withLock}
         */
        public static CallOrigin ofAcquisition(boolean workHasBegun) {
            return workHasBegun ? RUNNING_WORK : NEW_WORK;
        }
    }

    /**
     * The category under which an unfinished call is counted. An overloaded process refuses most new calls, but three
     * categories each have a small quota of extra calls:
     * <ul>
     * <li>{@code OTHER_KEY}: calls for a key with few waiters, while many calls are waiting for more popular keys.
     * <li>{@code RUNNING_WORK}: calls from work that has already begun, such as code that holds one lock and needs
     *     another.
     * <li>{@code QUERY}: calls that only read, such as health checks.
     * </ul>
     */
    public enum PendingCallCategory {
        FIRST_OF_KEY, BEHIND_ANOTHER, FLIGHT_JOINER, UNDELIVERED_RESULT,
        OTHER_KEY, RUNNING_WORK, QUERY
    }

    private final LockStore store;
    private final LockListener listener;
    private final long pendingLimit;
    private final boolean limitDependsOnHeap;
    private final Supplier<LongPredicate> heapChecks;
    /**
     * Tests whether the heap is nearly full, given the bytes that pending calls occupy. The test is created when many
     * calls have piled up, and is reset to {@code null} once few are left. That way, heap readings from one overload do
     * not affect the next.
     */
    private @Nullable LongPredicate heapNearlyFull;
    private final long[] usedSlots = new long[PendingCallCategory.values().length];
    private long pendingCalls;
    private int callsUntilHeapReading;

    /**
     * @param maxPending how many calls may be pending (accepted but not yet answered) at once, or {@code null} to
     *     derive that limit from the heap
     */
    public AdmissionControl(LockStore store, @Nullable Integer maxPending, LockListener listener, TimeSource time) {
        this(store, maxPending, listener, HeapPressureCheck.nearlyFullCheckFactory(time));
    }

    AdmissionControl(LockStore store, @Nullable Integer maxPending, LockListener listener,
            Supplier<LongPredicate> heapChecks) {
        this.heapChecks = heapChecks;
        this.store = store;
        this.listener = listener;
        this.limitDependsOnHeap = maxPending == null;
        this.pendingLimit = maxPending == null ? Runtime.getRuntime().maxMemory() / HEAP_BYTES_PER_CALL : maxPending;
    }

    /**
     * Admits a call, and counts it against {@code maxPending}, the limit on unfinished calls. To stop counting the
     * call, pass the result to {@link #releaseSlot}.
     *
     * @param waitersForKey how many calls are already waiting for the key
     * @throws StoreFailure if the call is refused, because the process is overloaded or Redis is unreachable
     */
    public PendingCallCategory admit(LockKey key, LockOptions options, CallOrigin origin, int waitersForKey) {
        return admit(key, options, origin, waitersForKey,
                waitersForKey == 0 ? PendingCallCategory.FIRST_OF_KEY : PendingCallCategory.BEHIND_ANOTHER);
    }

    /**
     * Admits a call, and counts it against {@code maxPending}, the limit on unfinished calls. An overloaded process
     * refuses new calls, except for a small quota of each of these kinds:
     * <ul>
     * <li>read-only calls, such as health checks;
     * <li>calls that continue a task, for example from code that holds one lock and needs another;
     * <li>calls for keys with few waiters.
     * </ul>
     *
     * @param wanted the category under which to count the call if there is no overload
     * @return the category under which the call was counted. Pass it to {@link #releaseSlot} when the call has
     *     finished.
     * @throws StoreFailure if the call is refused, because of an overload or because Redis is unreachable
     */
    public PendingCallCategory admit(LockKey key, LockOptions options, CallOrigin origin, int waitersForKey,
            PendingCallCategory wanted) {
        StoreFailure unreachable = store.unreachable(key, options.commandTimeout());
        if (unreachable != null) {
            throw unreachable;
        }
        PendingCallCategory slot;
        boolean belowLimit;
        synchronized (this) {
            slot = tryOccupySlot(origin, waitersForKey, wanted);
            belowLimit = slot == null && weightedPendingCalls() < pendingLimit;
        }
        if (slot == null) {
            listener.refused(options.name(), key.name());
            throw StoreFailure.withoutEffect("too many calls are pending in this process" + (belowLimit
                    ? ", and the heap is nearly full: make fewer calls at once, raise -Xmx, or set maxPending"
                    : ": maxPending is " + pendingLimit), null);
        }
        return slot;
    }

    /**
     * Sends a command at once, or queues it if its server has too many commands in flight. The call that the command
     * belongs to must already have been accepted by {@code admit}.
     *
     * @param contended whether other calls or processes are waiting for the key too, which gives the command priority
     */
    public void sendWhenAllowed(QueuedCommand command, LockKey key, CallOrigin origin, boolean contended) {
        InFlightLimiter limiter = store instanceof InFlightLimiterProvider servers
                ? servers.inFlightLimiter(key) : null;
        command.sendOrEnqueue(limiter, contended || origin != CallOrigin.NEW_WORK);
    }

    /**
     * Returns how many extra calls can be started without crowding out other callers; negative if too many calls are
     * already unfinished. An operation with many keys uses this to decide how many to acquire in parallel, which saves
     * round trips.
     */
    public synchronized long spareCapacityForParallelAcquisitions() {
        return Math.min(pendingLimit / 2 - pendingCalls,
                MAX_RESERVE_SIZE - usedSlots[PendingCallCategory.FIRST_OF_KEY.ordinal()]);
    }

    /**
     * Counts a finished call towards {@code maxPending}, the limit on waiting calls, while its result waits for a
     * thread to deliver it. This succeeds even if the limit has already been reached.
     */
    public synchronized PendingCallCategory countUndeliveredResultAsPending() {
        usedSlots[PendingCallCategory.UNDELIVERED_RESULT.ordinal()]++;
        pendingCalls++;
        return PendingCallCategory.UNDELIVERED_RESULT;
    }

    public synchronized void releaseSlot(PendingCallCategory slot) {
        usedSlots[slot.ordinal()]--;
        pendingCalls--;
    }

    synchronized @Nullable PendingCallCategory tryOccupySlot(CallOrigin origin, int waitersForKey,
            PendingCallCategory wanted) {
        long load = weightedPendingCalls();
        PendingCallCategory slot = load < pendingLimit && !checkHeapNearlyFull(load) ? wanted
                : findReserveSlot(origin, waitersForKey);
        if (slot != null) {
            usedSlots[slot.ordinal()]++;
            pendingCalls++;
        }
        return slot;
    }

    /**
     * Returns the number of unfinished calls, to compare with {@code maxPending}. The default {@code maxPending} is
     * derived from the heap's size, so with that default each call is weighted by the memory it needs: 0.5, 1 or 1.5.
     */
    private long weightedPendingCalls() {
        return pendingCalls + (limitDependsOnHeap ? (usedSlots[PendingCallCategory.FLIGHT_JOINER.ordinal()]
                - usedSlots[PendingCallCategory.BEHIND_ANOTHER.ordinal()]) / 2 : 0);
    }

    /**
     * Returns whether a call should be refused because the heap is nearly full. While the heap has room, it is read
     * only occasionally. Once it is found full, it is read for every call, so that no call is refused on an outdated
     * reading.
     */
    private boolean checkHeapNearlyFull(long load) {
        // Ignore the heap while few calls are unfinished, because refusing new calls would then save little memory.
        long floor = Math.max(MIN_ADMITTED_CALLS, pendingLimit / 16);
        if (load < floor / 2) {
            heapNearlyFull = null;
        }
        if (!limitDependsOnHeap || load < floor || --callsUntilHeapReading > 0) {
            return false;
        }
        if (heapNearlyFull == null) {
            heapNearlyFull = heapChecks.get();
        }
        boolean full = heapNearlyFull.test(load * HEAP_BYTES_PER_CALL);
        callsUntilHeapReading = full ? 0 : CALLS_PER_HEAP_READING;
        return full;
    }

    private @Nullable PendingCallCategory findReserveSlot(CallOrigin origin, int waitersForKey) {
        long behind = usedSlots[PendingCallCategory.BEHIND_ANOTHER.ordinal()]
                + usedSlots[PendingCallCategory.FLIGHT_JOINER.ordinal()];
        return switch (origin) {
            // Admit a few extra calls despite the overload, so that the waiters for one busy key cannot shut out all
            // other keys. The allowance shrinks by one for each call that already waits for the requested key. A call
            // for a key that has most of the waiters therefore gets no allowance.
            case NEW_WORK -> slotIfReserveHasRoom(PendingCallCategory.OTHER_KEY,
                    Math.min(MAX_RESERVE_SIZE, (behind + 1) / 2) - waitersForKey);
            case RUNNING_WORK -> slotIfReserveHasRoom(PendingCallCategory.RUNNING_WORK,
                    Math.max(MIN_RESERVE_SIZE, Math.min(MAX_RESERVE_SIZE, pendingLimit)));
            case QUERY -> slotIfReserveHasRoom(PendingCallCategory.QUERY, MIN_RESERVE_SIZE);
        };
    }

    private @Nullable PendingCallCategory slotIfReserveHasRoom(PendingCallCategory reserve, long size) {
        return usedSlots[reserve.ordinal()] < size ? reserve : null;
    }
}
