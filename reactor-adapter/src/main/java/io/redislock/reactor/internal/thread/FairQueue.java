package io.redislock.reactor.internal.thread;

import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A queue in which callers take turns, so that a request does not wait for all the items of a job. It is not
 * thread-safe.
 *
 * <ul>
 * <li>Each caller's tasks wait in a <i>lane</i>, and keep their order.
 * <li>Callers that arrive in one <i>burst</i> share a turn, because they may be the items of one job.
 * <li>The oldest tasks get at least every second turn, and as much time as the tasks that overtake them. A job's items
 *     hold their locks while they wait, and this way no task waits more than about twice as long as in a FIFO queue.
 * </ul>
 */
final class FairQueue<T> {

    /** The replies of one read follow each other within microseconds. */
    private static final long MAX_GAP_IN_BURST_NANOS = 300_000;

    /** Lets tasks of about equal length alternate, although a debt is paid only when a task ends. */
    static final long TOLERATED_DEBT_NANOS = 5_000_000;
    /** The pool adds threads beside a task that takes longer, so the others do not wait for all of it. */
    private static final long MAX_CHARGE_NANOS = 50_000_000;

    /** One run of a task, which must be passed to {@link #end} afterwards. */
    record Run<T>(T task, boolean overtakes, long startNanos) {
    }

    private final LongSupplier nanoClock;
    /** An empty queue drops its collections, whose tables would keep the size of the largest surge. */
    private @Nullable Contents contents;

    FairQueue(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    void add(Caller caller, T task) {
        if (contents == null) {
            contents = new Contents();
        }
        contents.add(caller, task);
    }

    @Nullable Run<T> poll() {
        if (contents == null) {
            return null;
        }
        Run<T> next = contents.removeNext();
        if (contents.byAge.isEmpty()) {
            contents = null;
        }
        return next;
    }

    /** @param threads how many serve the queue. A task holds up only one of them, and is charged for that share. */
    void end(Run<T> run, int threads) {
        if (contents != null) {
            long charge = Math.min(nanoClock.getAsLong() - run.startNanos, MAX_CHARGE_NANOS) / threads;
            contents.debtNanos = Math.max(0, contents.debtNanos + (run.overtakes ? charge : -charge));
        }
    }

    int size() {
        return contents == null ? 0 : contents.byAge.size();
    }

    boolean isEmpty() {
        return contents == null;
    }

    private static <E> E first(Set<E> ordered) {
        return ordered.iterator().next();
    }

    private static <E> void moveToEnd(Set<E> ordered, @Nullable E member) {
        if (member != null && ordered.remove(member)) {
            ordered.add(member);
        }
    }

    private final class Contents {

        private final Set<Entry> byAge = new LinkedHashSet<>();
        private final Map<Caller, Lane> lanes = new HashMap<>();
        private final Set<Burst> turns = new LinkedHashSet<>();
        private @Nullable Burst newest;
        private long lastArrivalNanos;
        /** Moves to the end only at the next turn, so that it follows the callers that have arrived meanwhile. */
        private @Nullable Burst served;
        private boolean oldestWasOvertaken;
        /** How much longer the overtaking tasks have held up the queue than the oldest ones. */
        private long debtNanos;

        void add(Caller caller, T task) {
            Lane lane = lanes.computeIfAbsent(caller, this::openLane);
            Entry entry = new Entry(lane, task);
            lane.entries.add(entry);
            byAge.add(entry);
        }

        private Lane openLane(Caller caller) {
            long now = nanoClock.getAsLong();
            if (newest == null || newest.lanes.isEmpty() || now - lastArrivalNanos > MAX_GAP_IN_BURST_NANOS) {
                newest = new Burst();
                turns.add(newest);
            }
            lastArrivalNanos = now;
            Lane lane = new Lane(caller, newest);
            newest.lanes.add(lane);
            return lane;
        }

        Run<T> removeNext() {
            Lane oldest = first(byAge).lane;
            Lane lane = oldestWasOvertaken || debtNanos > TOLERATED_DEBT_NANOS ? oldest : nextInTurn();
            oldestWasOvertaken = lane != oldest;
            Entry entry = lane.entries.remove();
            byAge.remove(entry);
            if (lane.entries.isEmpty()) {
                closeLane(lane);
            } else {
                moveToEnd(lane.burst.lanes, lane);
            }
            return new Run<>(entry.task, oldestWasOvertaken, nanoClock.getAsLong());
        }

        private Lane nextInTurn() {
            moveToEnd(turns, served);
            served = first(turns);
            return first(served.lanes);
        }

        private void closeLane(Lane lane) {
            lanes.remove(lane.caller);
            lane.burst.lanes.remove(lane);
            if (lane.burst.lanes.isEmpty()) {
                turns.remove(lane.burst);
            }
        }
    }

    private final class Burst {

        private final Set<Lane> lanes = new LinkedHashSet<>(2);
    }

    private final class Lane {

        private final Caller caller;
        private final Burst burst;
        private final Queue<Entry> entries = new ArrayDeque<>(1);

        Lane(Caller caller, Burst burst) {
            this.caller = caller;
            this.burst = burst;
        }
    }

    private final class Entry {

        private final Lane lane;
        private final T task;

        Entry(Lane lane, T task) {
            this.lane = lane;
            this.task = task;
        }
    }
}
