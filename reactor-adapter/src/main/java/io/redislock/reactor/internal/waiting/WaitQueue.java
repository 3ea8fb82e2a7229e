package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.holding.HeldLease;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The waiters for one key, linked in the order of their arrival, and sorted by the time at which an attempt of their
 * own is due. Not thread-safe.
 *
 * <pre>
 *   add ----> schedule: due at a time ---- takeDue ----> await: due with the answer ---- takeAwaiting ----> remove
 *                      ^                                                                       |
 *                      +-----------------------------------------------------------------------+
 * </pre>
 */
final class WaitQueue {

    /** Bounds the time of one script, and the releases after an attempt without an answer. */
    private static final int MOST_IN_ONE_ATTEMPT = 64;
    private static final Comparator<Waiter> BY_DUE_TIME = Comparator.<Waiter>comparingLong(waiter -> waiter.dueNanos)
            .thenComparingInt(waiter -> waiter.number);
    /** The due time of waiters that await the answer to an attempt: sorts them behind all others. */
    private static final long WITH_THE_ANSWER = LockTable.NEVER;

    private static final NavigableSet<Waiter> NONE = Collections.unmodifiableNavigableSet(new TreeSet<>(BY_DUE_TIME));

    private @Nullable Waiter first;
    private @Nullable Waiter last;
    private int size;
    /** Created for the second waiter: most keys never have one. */
    private NavigableSet<Waiter> byDueTime = NONE;
    /** The whole schedule until then. */
    private @Nullable Waiter scheduledAlone;
    /** Overflows without harm: it only has to tell waiters apart that are due at the same time. */
    private int arrivals;
    private long shortestTimeoutNanos;

    /** Adds a waiter as the last. No attempt of its own is due until it is scheduled. */
    void add(Waiter waiter) {
        long timeoutNanos = waiter.options().commandTimeout().toNanos();
        Waiter before = last;
        if (before == null) {
            first = waiter;
            shortestTimeoutNanos = timeoutNanos;
        } else {
            before.next = waiter;
            if (byDueTime == NONE) {
                byDueTime = new TreeSet<>(BY_DUE_TIME);
                Optional.ofNullable(scheduledAlone).ifPresent(byDueTime::add);
                scheduledAlone = null;
            }
            shortestTimeoutNanos = Math.min(shortestTimeoutNanos, timeoutNanos);
        }
        waiter.previous = before;
        waiter.number = ++arrivals;
        last = waiter;
        size++;
    }

    /** Returns whether the waiter was in the queue. */
    boolean remove(Waiter waiter) {
        if (!contains(waiter)) {
            return false;
        }
        unschedule(waiter);
        Waiter before = waiter.previous;
        Waiter after = waiter.next;
        if (before == null) {
            first = after;
        } else {
            before.next = after;
        }
        if (after == null) {
            last = before;
        } else {
            after.previous = before;
        }
        waiter.previous = null;
        waiter.next = null;
        size--;
        if (size == 0) {
            byDueTime = NONE;
        }
        return true;
    }

    boolean contains(Waiter waiter) {
        return waiter.previous != null || waiter == first;
    }

    int size() {
        return size;
    }

    @Nullable Waiter first() {
        return first;
    }

    /** For how many waiters, from this one on, a single attempt can ask. Each fencing token needs its own. */
    int servedWith(Waiter head) {
        int most = head.options().isFenced() ? 1 : Math.min(MOST_IN_ONE_ATTEMPT, head.sharing().limit());
        int served = 1;
        for (Waiter waiter = head.next; served < most && waiter != null
                && HeldLease.serves(head.options(), waiter.options()); waiter = waiter.next) {
            served++;
        }
        return served;
    }

    /** No waiter has a shorter command timeout than this. */
    long shortestTimeoutNanos() {
        return shortestTimeoutNanos;
    }

    /** All waiters, by arrival. */
    List<Waiter> all() {
        List<Waiter> all = new ArrayList<>(size);
        for (Waiter waiter = first; waiter != null; waiter = waiter.next) {
            all.add(waiter);
        }
        return all;
    }

    void schedule(Waiter waiter, long dueNanos) {
        unschedule(waiter);
        waiter.dueNanos = dueNanos;
        waiter.idle = false;
        if (byDueTime == NONE) {
            scheduledAlone = waiter;
        } else {
            byDueTime.add(waiter);
        }
    }

    private void unschedule(Waiter waiter) {
        scheduledAlone = null;
        if (byDueTime != NONE) {
            byDueTime.remove(waiter);
        }
    }

    private @Nullable Waiter earliest() {
        return byDueTime.isEmpty() ? scheduledAlone : byDueTime.first();
    }

    private @Nullable Waiter lastAwaiting() {
        Waiter latest = byDueTime.isEmpty() ? scheduledAlone : byDueTime.last();
        return latest != null && isAwaiting(latest) ? latest : null;
    }

    /** The waiter has no attempt due until its wait ends, unless it is scheduled anew. */
    void idle(Waiter waiter, long endNanos) {
        schedule(waiter, endNanos);
        waiter.idle = true;
    }

    boolean isIdle(Waiter waiter) {
        return waiter.idle;
    }

    /** When the next waiter is due. */
    long nextDueNanos() {
        Waiter next = earliest();
        return next == null ? LockTable.NEVER : next.dueNanos;
    }

    /** Takes a waiter that is due out of the schedule; {@code null} when there is none. */
    @Nullable Waiter takeDue(long nowNanos) {
        Waiter next = earliest();
        if (next == null || next.dueNanos > nowNanos) {
            return null;
        }
        unschedule(next);
        return next;
    }

    /** The answer to the attempt in flight, or to the next one, counts for the waiter. */
    void await(Waiter waiter) {
        schedule(waiter, WITH_THE_ANSWER);
    }

    boolean isAwaiting(Waiter waiter) {
        return waiter.dueNanos == WITH_THE_ANSWER;
    }

    boolean isAnyAwaiting() {
        return lastAwaiting() != null;
    }

    /** Takes the waiters that await an answer out of the schedule. */
    Collection<Waiter> takeAwaiting() {
        if (!isAnyAwaiting()) {
            return Collections.emptyList(); // mostly: the one waiter has got the lock
        }
        Deque<Waiter> awaiting = new ArrayDeque<>();
        for (Waiter waiter = lastAwaiting(); waiter != null; waiter = lastAwaiting()) {
            unschedule(waiter);
            awaiting.addFirst(waiter);
        }
        return awaiting;
    }
}
