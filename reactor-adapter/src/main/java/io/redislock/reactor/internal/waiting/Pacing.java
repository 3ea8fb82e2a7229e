package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Answers one question: when may this process ask for the key next? It needs a reason (rule 3) and its {@link Turn}.
 * Not thread-safe.
 *
 * <pre>
 *   the first waiter's schedule ---- at once; its last attempt needs no turn
 *   released here ------------------ at once, behind the release
 *   changed ------------------------ at once, or a little later: see {@link ChangePace}
 *   the holder's lease is over ----- a millisecond later
 * </pre>
 * Only the first of these uses up a retry.
 */
final class Pacing {

    /** PTTL counts whole milliseconds, and a key is gone when they are over. */
    static final long PTTL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    private final LockEntry entry;
    /** The kind for which the key was last found busy; {@code null} when it may be free by now. */
    private @Nullable Kind busyFor;
    /** Whether a change was reported since the last attempt was made. */
    private boolean changed;
    private long holderEndNanos = LockTable.NEVER;
    private long askedNanos;
    private boolean askedAfterChange;
    private boolean askedWhileHeldHere;
    private @Nullable ChangePace pace;
    /** Present since a writer has met readers. */
    private @Nullable WriterMark mark;

    Pacing(LockEntry entry) {
        this.entry = entry;
    }

    /**
     * When to ask for the first waiter; {@link LockTable#NEVER} when only an event can bring that about.
     *
     * @param polled whether the schedule of a waiter behind it {@link #polls}
     */
    long nextNanos(Waiter first, boolean polled, long now) {
        boolean scheduled = first.isAwaiting() || polled;
        if (entry.holders().keepOut(first)) {
            // The holder's end is an event here, unless its loss goes unreported, or the report is still under way.
            return scheduled && (!entry.isWatched() || !first.hasWaited()) ? now : afterChangeNanos(now);
        }
        if (!first.mayWait(now)) {
            return now;
        }
        if (scheduled) {
            mayBeFree(); // so that it is made up for if it has to wait
        }
        if (!entry.turn().isOurs(entry, first, now)) {
            // A queue that does not answer must not hold up the first waiter's retries. A poll by another waiter does
            // not count: a caller that loops comes back while its process is joining, and would always jump the queue.
            return first.isAwaiting() && first.hasRetried() && !entry.turn().isBehind() ? now : LockTable.NEVER;
        }
        return Math.max(entry.turn().pauseEndNanos(), first.kind().equals(busyFor) ? wakeUpNanos(now) : now);
    }

    private long wakeUpNanos(long now) {
        long pastTheEnd = holderEndNanos == LockTable.NEVER ? LockTable.NEVER : holderEndNanos + PTTL_NANOS;
        return Math.min(pastTheEnd, afterChangeNanos(now));
    }

    private long afterChangeNanos(long now) {
        return !changed ? LockTable.NEVER : pace == null ? now : pace.nextNanos();
    }

    /** Without reports of changes, any waiter's retry leads to an attempt, unless one was made within its delay. */
    boolean polls(Waiter due, long now) {
        return !entry.isWatched() && now - askedNanos >= due.options().retryDelay().toNanos();
    }

    /** A final attempt needs no turn, and a waiter ahead that may fit beside it is no evidence of a busy key. */
    boolean needsAnswer(Waiter behind, Waiter first, long now) {
        return !behind.mayWait(now) && first.sharing().isShared() && behind.sharing().isShared()
                && !first.kind().equals(busyFor) && !entry.holders().keepOut(first);
    }

    /** What is left of the holder's lease; {@code null} when it has no end or is not known. */
    @Nullable Duration holderRemaining(long now) {
        return holderEndNanos == LockTable.NEVER ? null : Duration.ofNanos(Math.max(0, holderEndNanos - now));
    }

    /** Whether the last attempt, which found no room, says the same of this waiter. */
    boolean speaksFor(Waiter waiter, Waiter asked) {
        return waiter.kind().equals(asked.kind()) && waiter.startNanos() <= askedNanos && !askedWhileHeldHere;
    }

    void changed() {
        changed = true;
    }

    void mayBeFree() {
        busyFor = null;
    }

    void asked(Waiter first, long now) {
        askedNanos = now;
        askedAfterChange = changed;
        askedWhileHeldHere = entry.holders().keepOut(first);
        changed = false;
        busyFor = first.kind(); // already now, so that a release before the answer is not forgotten
    }

    void acquired(Waiter asked, Kind.Room room, long now) {
        if (asked.kind().barsReaders()) {
            mark = null; // the lease has replaced it
        }
        entry.turn().acquired(entry, askedNanos, room == Kind.Room.LEFT, now);
        holderEndNanos = LockTable.NEVER;
        pace = null;
        changed = false;
        mayBeFree();
    }

    void busy(Waiter asked, AcquireReply reply, long now) {
        if (reply.detail() == AcquireReply.Detail.READERS) {
            metReaders(asked);
        } else if (asked.kind().barsReaders() && mark != null && !mark.wasSetAfter(askedNanos)) {
            mark = null; // another writer's lease has replaced it
        }
        if (!askedWhileHeldHere) {
            entry.turn().heldElsewhere();
        }
        if (askedAfterChange) {
            entry.turn().lostRace(entry, asked, now);
        }
        Duration remaining = reply.holderRemaining();
        holderEndNanos = remaining == null ? LockTable.NEVER : LockTable.after(now, remaining);
        if (pace == null) {
            pace = new ChangePace(asked.options().retryDelay());
        }
        pace.busy(now, holderEndNanos, askedAfterChange, asked.sharing().isShared() || mark != null);
    }

    private void metReaders(Waiter writer) {
        if (mark == null) {
            mark = new WriterMark(entry, writer);
        }
    }

    /** Keeps what other processes see of this one in step with its first waiter. Returns when that is due again. */
    long represent(@Nullable Waiter first, long now) {
        if (first != null && first.kind().barsReaders() && entry.holders().areReaders()) {
            metReaders(first);
        }
        if (mark != null && !mark.follow(first, now)) {
            mark = null;
        }
        entry.turn().follow(entry, first, now); // after the mark, so that a successor's mark is not the one removed
        return mark == null ? LockTable.NEVER : mark.renewalNanos();
    }
}
