package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.holding.HeldLease;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The waiters for one key, in the order in which they are served (rule 1), and in the order in which their retries are
 * due. Not thread-safe.
 */
final class WaitQueue {

    /** Bounds the time of one script, and the releases after an attempt without an answer. */
    private static final int MOST_IN_ONE_ATTEMPT = 64;
    /** The due time of a waiter that is outside the queue, unless it has left during a retry delay. */
    private static final long NO_RETRY_DELAY = 0;
    private static final Comparator<Waiter> BY_TURN = (one, other) -> one.rank() == other.rank()
            ? Long.compare(one.arrival, other.arrival) : other.rank() - one.rank();
    private static final Comparator<Waiter> BY_DUE_TIME = (one, other) -> one.dueNanos == other.dueNanos
            ? Long.compare(one.arrival, other.arrival) : Long.compare(one.dueNanos, other.dueNanos);

    private final SortedWaiters line = new SortedWaiters(BY_TURN);
    /** Absent until the key is found busy, which keeps a backlog of calls on free keys small. */
    private @Nullable SortedWaiters scheduled;
    /** Their due time is the end of their first command timeout. */
    private final SortedWaiters awaiting = new SortedWaiters(BY_DUE_TIME);
    private long arrivals;
    private long shortestTimeoutNanos = Long.MAX_VALUE;

    /** To be followed by {@link #resumeRetryDelay} or {@link #await}. */
    void add(Waiter waiter) {
        shortestTimeoutNanos = Math.min(shortestTimeoutNanos, waiter.timeoutNanos());
        waiter.arrival = ++arrivals;
        line.add(waiter);
    }

    /** Returns whether the waiter was in the queue. */
    boolean remove(Waiter waiter) {
        if (waiter.state == Waiter.State.OUTSIDE) {
            return false;
        }
        line.remove(waiter);
        move(waiter, Waiter.State.OUTSIDE, waiter.state == Waiter.State.SCHEDULED ? waiter.dueNanos : NO_RETRY_DELAY);
        return true;
    }

    int size() {
        return line.size();
    }

    @Nullable Waiter first() {
        return line.first();
    }

    /** A copy, in order. */
    List<Waiter> all() {
        return line.copy();
    }

    List<Waiter> awaiting() {
        return awaiting.copy();
    }

    /** For how many waiters a single attempt can ask. Each fencing token needs its own. */
    int servedWith(Waiter first) {
        int most = first.options.isFenced() ? 1 : Math.min(MOST_IN_ONE_ATTEMPT, first.sharing().maxHolders());
        return most == 1 ? 1 : 1 + (int) line.rest().stream().limit(most - 1)
                .takeWhile(next -> HeldLease.serves(first.options, next.options)).count();
    }

    /** No waiter has a shorter command timeout than this. */
    long shortestTimeoutNanos() {
        return shortestTimeoutNanos;
    }

    void await(Waiter waiter) {
        move(waiter, Waiter.State.AWAITING, waiter.timedFromNanos() + waiter.timeoutNanos());
    }

    /** Uses up a retry. */
    void schedule(Waiter waiter, long now) {
        move(waiter, Waiter.State.SCHEDULED, waiter.takeRetry(now));
    }

    /**
     * Returns whether the waiter is back from an {@link OutageWait} within the retry delay that it left in. It then
     * sleeps on, because it has already used up that retry, and an early attempt would shorten its wait.
     */
    boolean resumeRetryDelay(Waiter waiter, long now) {
        if (waiter.dueNanos <= now) {
            return false;
        }
        move(waiter, Waiter.State.SCHEDULED, waiter.dueNanos);
        return true;
    }

    void idle(Waiter waiter) {
        move(waiter, Waiter.State.IDLE, waiter.endNanos());
    }

    private void move(Waiter waiter, Waiter.State state, long dueNanos) {
        if (waiter.state != Waiter.State.OUTSIDE) {
            setOf(waiter).remove(waiter);
        }
        waiter.state = state;
        waiter.dueNanos = dueNanos;
        if (state != Waiter.State.OUTSIDE) {
            setOf(waiter).add(waiter);
        }
    }

    private SortedWaiters setOf(Waiter waiter) {
        if (waiter.isAwaiting()) {
            return awaiting;
        }
        scheduled = scheduled == null ? new SortedWaiters(BY_DUE_TIME) : scheduled;
        return scheduled;
    }

    private @Nullable Waiter nextScheduled() {
        return scheduled == null ? null : scheduled.first();
    }

    /** When the next retry is due, or a wait ends. */
    long nextDueNanos() {
        Waiter next = nextScheduled();
        return next == null ? Nanos.NEVER : next.dueNanos;
    }

    /** A waiter for which that moment has come. */
    @Nullable Waiter due(long now) {
        return nextDueNanos() <= now ? nextScheduled() : null;
    }

    /** A waiter other than the first that awaits an answer, and whose first command timeout ends by this moment. */
    @Nullable Waiter awaitingBehindFirst(long nanos) {
        Waiter next = awaiting.first();
        if (next == first()) {
            next = awaiting.size() > 1 ? awaiting.rest().iterator().next() : null;
        }
        return next != null && next.dueNanos <= nanos ? next : null;
    }

    /** A sorted set that needs no tree until it has a second waiter, which most keys never have. */
    private static final class SortedWaiters {

        private final Comparator<Waiter> order;
        private @Nullable Waiter first;
        private @Nullable TreeSet<Waiter> rest;

        SortedWaiters(Comparator<Waiter> order) {
            this.order = order;
        }

        @Nullable Waiter first() {
            return first;
        }

        int size() {
            return (first == null ? 0 : 1) + (rest == null ? 0 : rest.size());
        }

        /** All but the first. */
        Collection<Waiter> rest() {
            return rest == null ? List.of() : rest;
        }

        List<Waiter> copy() {
            return Stream.concat(Stream.ofNullable(first), rest().stream()).toList();
        }

        void add(Waiter waiter) {
            if (first == null) {
                first = waiter;
                return;
            }
            if (rest == null) {
                rest = new TreeSet<>(order);
            }
            boolean ahead = order.compare(waiter, first) < 0;
            rest.add(ahead ? first : waiter);
            first = ahead ? waiter : first;
        }

        void remove(Waiter waiter) {
            if (waiter == first) {
                first = rest == null ? null : rest.pollFirst();
            } else if (rest != null) {
                rest.remove(waiter);
            }
        }
    }
}
