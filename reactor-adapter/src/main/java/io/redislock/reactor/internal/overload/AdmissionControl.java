package io.redislock.reactor.internal.overload;

import com.google.errorprone.annotations.concurrent.GuardedBy;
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
 * Admits or refuses each call, and passes the commands of admitted calls to their server's {@link InFlightLimiter}.
 *
 * <p>A call is refused in three cases:
 * <ul>
 * <li>Redis is unreachable. Only a query is refused at the start of an outage, which may turn out to be short.
 * <li>The number of pending calls has reached {@code maxPending}.
 * <li>Many calls are pending, and the heap is nearly full. This case applies only with the default {@code maxPending},
 *     which is so high that memory can run out first.
 * </ul>
 *
 * <p>In the last two cases, three small reserves still admit some calls, a few thousand at most:
 * <ul>
 * <li>{@code RUNNING_WORK} admits calls from work that has already begun, such as work that needs a second lock.
 * <li>{@code QUERY} admits calls that only read, such as health checks.
 * <li>{@code OTHER_KEY} admits calls for keys with few waiters, so that one popular key cannot shut out all others.
 * </ul>
 */
public final class AdmissionControl {

    /**
     * The default {@code maxPending} is the maximum heap divided by this number.
     *
     * <p>An ordinary call needs about 1.25 KB, not counting the caller's own objects. A waiter behind another for the
     * same key needs about 0.5 KB, and counts as half a call. A caller that joins a flight needs about 1.5 KB, and
     * counts as one and a half.
     */
    private static final int HEAP_BYTES_PER_CALL = 1536;
    /**
     * The heap is ignored below this many pending calls, or below a sixteenth of {@code maxPending} if that is more,
     * because refusing calls would then save little memory.
     */
    private static final int MIN_ADMITTED_CALLS = 4096;
    /** The heap is not read for every call, because each reading calls into the JVM several times. */
    private static final int CALLS_PER_HEAP_READING = 64;
    private static final int MIN_RESERVE_SIZE = 64;
    private static final int MAX_RESERVE_SIZE = 2048;

    public enum CallOrigin {
        NEW_WORK, RUNNING_WORK, QUERY;

        public static CallOrigin ofAcquisition(boolean workHasBegun) {
            return workHasBegun ? RUNNING_WORK : NEW_WORK;
        }
    }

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
     * Created when many calls have piled up, and dropped once few are left, so that the readings from one overload do
     * not affect the next.
     */
    @GuardedBy("this")
    private @Nullable LongPredicate heapNearlyFull;
    @GuardedBy("this")
    private final long[] usedSlots = new long[PendingCallCategory.values().length];
    @GuardedBy("this")
    private long pendingCalls;
    @GuardedBy("this")
    private int callsUntilHeapReading;

    /** @param maxPending the limit on pending calls, or {@code null} to derive it from the heap */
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

    public PendingCallCategory admit(LockKey key, LockOptions options, CallOrigin origin, int waitersForKey) {
        return admit(key, options, origin, waitersForKey, categoryBehind(waitersForKey));
    }

    public static PendingCallCategory categoryBehind(int waitersForKey) {
        return waitersForKey == 0 ? PendingCallCategory.FIRST_OF_KEY : PendingCallCategory.BEHIND_ANOTHER;
    }

    /**
     * Admits a call, and returns the category to pass to {@link #releaseSlot} when the call has finished.
     *
     * @param wanted the category under which to count the call if there is no overload
     * @throws StoreFailure if the call is refused
     */
    public PendingCallCategory admit(LockKey key, LockOptions options, CallOrigin origin, int waitersForKey,
            PendingCallCategory wanted) {
        StoreFailure unreachable = origin == CallOrigin.QUERY ? store.unreachable(key, options.commandTimeout())
                : store.unreachableForAcquisition(key, options.commandTimeout());
        if (unreachable != null) {
            throw unreachable;
        }
        return admitDespiteOutage(key, options, origin, waitersForKey, wanted);
    }

    /** As {@link #admit}, for a call that may wait until Redis is reachable again. */
    public PendingCallCategory admitDespiteOutage(LockKey key, LockOptions options, CallOrigin origin,
            int waitersForKey, PendingCallCategory wanted) {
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
     * Sends or queues the command of a call that has already been admitted.
     *
     * @param contended whether other calls or processes wait for the key too. The command is then urgent, because a
     *     delay would hold them up as well.
     */
    public void sendWhenAllowed(QueuedCommand command, LockKey key, CallOrigin origin, boolean contended) {
        InFlightLimiter limiter = store instanceof InFlightLimiterProvider servers
                ? servers.inFlightLimiter(key) : null;
        command.sendOrEnqueue(limiter, contended || origin != CallOrigin.NEW_WORK);
    }

    /** Returns how many keys a call may request in parallel without crowding out other callers; may be negative. */
    public synchronized long spareParallelCapacity() {
        return Math.min(pendingLimit / 2 - pendingCalls,
                MAX_RESERVE_SIZE - usedSlots[PendingCallCategory.FIRST_OF_KEY.ordinal()]);
    }

    /** Counts a finished call while its result waits for a thread to deliver it, even beyond the limit. */
    public synchronized PendingCallCategory countUndeliveredResult() {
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

    @GuardedBy("this")
    private long weightedPendingCalls() {
        return pendingCalls + (limitDependsOnHeap ? (usedSlots[PendingCallCategory.FLIGHT_JOINER.ordinal()]
                - usedSlots[PendingCallCategory.BEHIND_ANOTHER.ordinal()]) / 2 : 0);
    }

    /** A heap that was found full is read for every call, so that no call is refused on an outdated reading. */
    @GuardedBy("this")
    private boolean checkHeapNearlyFull(long load) {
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

    @GuardedBy("this")
    private @Nullable PendingCallCategory findReserveSlot(CallOrigin origin, int waitersForKey) {
        long behind = usedSlots[PendingCallCategory.BEHIND_ANOTHER.ordinal()]
                + usedSlots[PendingCallCategory.FLIGHT_JOINER.ordinal()];
        return switch (origin) {
            // The reserve shrinks by one for each waiter of the requested key, so a key that has most of the waiters
            // gets none of it.
            case NEW_WORK -> slotIfReserveHasRoom(PendingCallCategory.OTHER_KEY,
                    Math.min(MAX_RESERVE_SIZE, (behind + 1) / 2) - waitersForKey);
            case RUNNING_WORK -> slotIfReserveHasRoom(PendingCallCategory.RUNNING_WORK,
                    Math.max(MIN_RESERVE_SIZE, Math.min(MAX_RESERVE_SIZE, pendingLimit)));
            case QUERY -> slotIfReserveHasRoom(PendingCallCategory.QUERY, MIN_RESERVE_SIZE);
        };
    }

    @GuardedBy("this")
    private @Nullable PendingCallCategory slotIfReserveHasRoom(PendingCallCategory reserve, long size) {
        return usedSlots[reserve.ordinal()] < size ? reserve : null;
    }
}
