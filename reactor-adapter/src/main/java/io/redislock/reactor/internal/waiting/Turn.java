package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.store.QueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Whether other processes come first (rule 7), and how long this one keeps the key once it has it (rule 8). Guarded by
 * the key's {@link LockEntry}, which it outlives for a moment: a caller that loops must not come back as a newcomer.
 *
 * <pre>
 *   busy ---- join ---- first: ask ---- acquired: leave, a run begins ---- the run is over ---- rivals? join
 * </pre>
 */
final class Turn {

    /** For this long after a grant, the lock may go from one local caller to the next. */
    static final long RUN_NANOS = Duration.ofMillis(20).toNanos();
    /** How long a key and its rivals are remembered, and how often a caller that loops looks for a queue. */
    static final long MEMORY_NANOS = QueueStore.RENEWAL.toNanos() / 4;
    /** The first in the queue suspects that it is ignored after this many lost races, once rivals had time to look. */
    private static final int MOST_LOST_RACES = 4;

    private final int keyHash;
    private @Nullable Place place;
    /** See {@link #lostRace}. */
    private @Nullable Place secondPlace;
    private int lostRaces;
    private long losingSinceNanos;
    /** Whether other processes are believed to want the lock. */
    private volatile boolean contended;
    /** Whether one was seen since the last grant. */
    private volatile boolean metRival;
    private long rivalNanos;
    private long lookedNanos;
    private boolean running;
    /** When the run began, or the entry ended. */
    private long sinceNanos;
    private long roundTripNanos;
    /** The last grant left room for further readers or permits, which then need no order. */
    private boolean roomLeft;
    /** Created at the first release while callers wait here. */
    private @Nullable ProcessFairness fairness;

    Turn(String key, long now) {
        this.keyHash = key.hashCode();
        this.lookedNanos = now;
    }

    boolean continues(String key, long now) {
        return keyHash == key.hashCode() && now - sinceNanos < MEMORY_NANOS;
    }

    void entryEnded(long now) {
        running = false;
        fairness = null;
        sinceNanos = now;
    }

    @Nullable Place place() {
        return place;
    }

    boolean isWithinRun(long now) {
        return running && now - sinceNanos < RUN_NANOS;
    }

    /** Whether a live process is known to be ahead of this one. */
    boolean isBehind() {
        return place != null && place.state() == Place.State.BEHIND;
    }

    /** Whether no other process comes first. Joins the queue where one may. */
    boolean isOurs(LockEntry entry, Waiter first, long now) {
        // Rivals were there before a caller that arrives during the run.
        boolean inRun = isWithinRun(now) && first.startNanos() <= sinceNanos;
        // A leader that stands again must not be faster than the look for a queue.
        boolean queues = first.isCandidate() || contended && !inRun && !needsNoOrder(first);
        return !queues || isFirstInQueue(entry, first);
    }

    private boolean needsNoOrder(Waiter first) {
        return roomLeft && first.sharing().isShared();
    }

    /** Joins the queue if need be. Where there is none, every process is first. */
    boolean isFirstInQueue(LockEntry entry, Waiter first) {
        if (place == null) {
            place = join(entry, first);
        }
        return place == null || place.state() == Place.State.FIRST;
    }

    private @Nullable Place join(LockEntry entry, Waiter first) {
        Place joining = entry.queues().newPlace(first, this::metRival, entry::decideAgain);
        if (joining != null) {
            entry.steps().send(joining::join);
        }
        return joining;
    }

    /**
     * Leaves a place that no longer stands for the first waiter. A process that always gets the lock looks whether
     * others have queued.
     */
    void follow(LockEntry entry, @Nullable Waiter first, long now) {
        if (first == null || place != null && place.rank() != first.kind().rank()) {
            leave(entry);
        } else if (!contended && place == null && now - lookedNanos >= (running ? RUN_NANOS : MEMORY_NANOS)
                && first.mayWait(now) && !needsNoOrder(first)) {
            lookedNanos = now;
            entry.steps().send(() -> entry.queues().ifQueueExists(first, () -> contended = true));
        }
    }

    /**
     * The key has changed and is still held elsewhere. If that keeps happening to the first in the queue, the others
     * may no longer be behind it: its node has expired, or its successor has died. So it takes a second place, at the
     * back. It keeps the first, because a holder's renewals look the same.
     */
    void lostRace(LockEntry entry, Waiter first, long now) {
        if (place == null || place.state() != Place.State.FIRST) {
            return;
        }
        if (lostRaces++ == 0) {
            losingSinceNanos = now;
        }
        if (lostRaces >= MOST_LOST_RACES && now - losingSinceNanos > MEMORY_NANOS) {
            replaceSecondPlace(entry, join(entry, first));
        }
    }

    private void replaceSecondPlace(LockEntry entry, @Nullable Place next) {
        if (secondPlace != null) {
            entry.steps().send(secondPlace::leave);
        }
        secondPlace = next;
        lostRaces = 0;
    }

    void leave(LockEntry entry) {
        replaceSecondPlace(entry, null);
        if (place != null) {
            entry.steps().send(place::leave);
            place = null;
        }
    }

    private void metRival() {
        metRival = true;
        contended = true;
    }

    void heldElsewhere() {
        roomLeft = false;
        running = false;
        metRival();
        if (fairness != null) {
            fairness.heldElsewhere();
        }
    }

    /** This process has acquired the lock. That begins a run, unless it was asked for within the last one. */
    void acquired(LockEntry entry, long askedNanos, boolean withRoomLeft, long now) {
        if (metRival) {
            rivalNanos = now;
        } else if (place != null && now - rivalNanos > MEMORY_NANOS) {
            contended = false; // not sooner: a distant rival takes a while to join again
        }
        if (fairness != null) {
            fairness.acquired(now, !running);
        }
        if (place != null || !isWithinRun(askedNanos)) {
            sinceNanos = now;
        }
        running = true;
        metRival = false;
        roomLeft = withRoomLeft;
        roundTripNanos = now - askedNanos;
        leave(entry);
    }

    /** This process has made room by a release, and wants the key again. */
    void released(boolean hasQueue, long now) {
        if (fairness == null) {
            fairness = new ProcessFairness(now, hasQueue);
        } else if (running && !roomLeft) {
            fairness.released(now, hasQueue, roundTripNanos);
        }
    }

    /** Until when clients that do not queue have the key to themselves. */
    long pauseEndNanos() {
        return fairness == null ? 0 : fairness.pauseEndNanos();
    }
}
