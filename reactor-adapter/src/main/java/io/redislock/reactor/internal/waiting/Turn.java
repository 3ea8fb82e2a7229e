package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.operator.Steps;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * When this process joins the queue for a key, and whether it may ask for the lock. Guarded by the key's
 * {@link LockEntry}, which it outlives for a moment: a caller that loops on a key must not come back as a newcomer.
 *
 * <pre>
 *   busy: join ---- first: ask ---- acquired: leave ---- callers wait here: join ---- first again, or wait
 *                                   |------------------------- one run ------------|
 * </pre>
 * Within a run the lock goes from one local caller to the next. Joining half-way lets a process without rivals begin
 * its next run without a gap.
 */
final class Turn {

    static final long RUN_NANOS = Duration.ofMillis(20).toNanos();
    private static final long MEMORY_NANOS = Duration.ofMillis(100).toNanos();
    /** How often a process that finds the lock free again and again looks whether others wait. */
    private static final long LOOK_NANOS = Duration.ofMillis(250).toNanos();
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
    /** Whether one was seen since the last run began. */
    private boolean metRival;
    private boolean running;
    /** The last grant left room for further readers or permits, which then need no order. */
    private boolean roomLeft;
    /** When the run began, or the entry ended. */
    private long sinceNanos;
    /** When the queue was last looked at, or a rival had been seen. */
    private long lookedNanos;

    Turn(String key, long now) {
        this.keyHash = key.hashCode();
        this.lookedNanos = now;
    }

    boolean continues(String key, long now) {
        return keyHash == key.hashCode() && now - sinceNanos < MEMORY_NANOS;
    }

    void entryEnded(long now) {
        running = false;
        sinceNanos = now;
    }

    @Nullable Place place() {
        return place;
    }

    /** When a caller that waits makes this process join. */
    long joinNanos() {
        if (place != null) {
            return LockTable.NEVER;
        }
        return running ? sinceNanos + RUN_NANOS / 2 : contended ? 0 : LockTable.NEVER;
    }

    /** A caller waits, or is about to ask: joins the queue, or looks at it, if it is time to. */
    void want(ProcessQueues queues, Waiter first, long now, Steps steps, Runnable onChange) {
        if (roomLeft && first.sharing().isShared()) {
            return;
        }
        if (contended && isWithinRun(now) && first.beganAfter(sinceNanos)) {
            sinceNanos = now - RUN_NANOS; // the others were there before this caller
        }
        if (now >= joinNanos()) {
            place = queues.newPlace(first, () -> contended = true, onChange);
            if (place != null) {
                steps.send(place::join);
            }
        } else if (isBehind()) {
            contended = true;
            metRival = true;
        } else if (place == null && !running && now - lookedNanos > LOOK_NANOS) {
            lookedNanos = now;
            steps.send(() -> queues.ifOthersJoined(first, () -> contended = true));
        }
    }

    /**
     * The key has changed and is still held elsewhere. If that keeps happening to the first in the queue, the others
     * may no longer be behind it: its node has expired, or its successor has died. So it takes a second place, at the
     * back. It keeps the first, because a holder's renewals look the same.
     */
    void lostRace(ProcessQueues queues, Waiter first, long now, Steps steps) {
        if (place == null || place.state() != Place.State.FIRST) {
            return;
        }
        if (lostRaces++ == 0) {
            losingSinceNanos = now;
        }
        if (lostRaces < MOST_LOST_RACES || now - losingSinceNanos <= LOOK_NANOS) {
            return;
        }
        Place atTheBack = queues.newPlace(first, () -> { }, () -> { });
        if (atTheBack != null) {
            steps.send(atTheBack::join);
            leaveSecondPlace(steps);
            secondPlace = atTheBack;
        }
    }

    private void leaveSecondPlace(Steps steps) {
        lostRaces = 0;
        if (secondPlace != null) {
            steps.send(secondPlace::leave);
            secondPlace = null;
        }
    }

    void leave(Steps steps) {
        leaveSecondPlace(steps);
        if (place != null) {
            steps.send(place::leave);
            place = null;
        }
    }

    /** Whether a live process is known to be ahead of this one. */
    boolean isBehind() {
        return place != null && place.state() == Place.State.BEHIND;
    }

    /** Whether other processes come first, or may. */
    boolean mustWait(long now) {
        return !isWithinRun(now)
                && (isBehind() || contended && place != null && place.state() == Place.State.JOINING);
    }

    private boolean isWithinRun(long now) {
        return running && now - sinceNanos < RUN_NANOS;
    }

    /** Returns whether there was a run. */
    boolean endRun() {
        boolean ended = running;
        running = false;
        return ended;
    }

    void heldElsewhere() {
        roomLeft = false;
        running = false;
        contended = true;
        metRival = true;
    }

    /** This process has acquired the lock. That begins a run, unless it belongs to the last one. */
    void acquired(long now, boolean withRoomLeft, Steps steps) {
        roomLeft = withRoomLeft;
        if (roomLeft) {
            leave(steps);
            return;
        }
        if (isWithinRun(now) || running && place != null && place.state() != Place.State.FIRST) {
            return;
        }
        if (metRival) {
            lookedNanos = now;
        } else if (now - lookedNanos > MEMORY_NANOS && (place != null || running)) {
            contended = false; // not sooner: a distant rival takes a while to join again
        }
        leave(steps);
        metRival = false;
        running = true;
        sinceNanos = now;
    }
}
