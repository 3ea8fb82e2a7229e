package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * Writes the {@link HolderNote}s of one {@code ReactiveRedisLocks}. A note is a separate Redis key that tells an
 * operator which application instance holds a lock, and since when. Its name is {@code <key>:redislock-holder-<hash of
 * the owner value>}.
 *
 * <p>Once a lock has been held for one second, its {@link LeaseExpiryAndMaxHoldTimer} asks this class to write the
 * note. The note's TTL is twice the time that the lock has left. If the lock is extended beyond that TTL, the note is
 * written again. Releasing the lock deletes the note. If the lock's key stays in Redis after the release, as with
 * {@code holdAtLeast}, the note instead expires together with the key.
 *
 * <p>The number of notes is limited. If a lock gets no note because of that limit, the write is tried again when the
 * lock is extended.
 */
public final class HolderNoteWriter {

    /**
     * How long a lock must be held before its holder note (which instance holds it, and since when) is written to
     * Redis. A lock that is released sooner thus costs no extra command.
     */
    static final Duration MIN_HOLD_TIME = Duration.ofSeconds(1);

    /**
     * This writer normally stops creating notes once it has this many. A note is an extra Redis key that tells
     * operators who holds a lock.
     */
    private static final int MAX_NOTES = 1_000;
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.internal.holding.HolderNotes");

    private final String instanceName;
    private final LockStore store;
    private final Map<HeldLeaseState, StoredNote> notes = new HashMap<>();

    public HolderNoteWriter(String instanceName, LockStore store) {
        this.store = store;
        this.instanceName = instanceName;
    }

    public HolderNote createNoteFor(HeldLeaseState held) {
        return new HolderNote(instanceName, held.clock().wallMillis() - held.heldDuration().toMillis());
    }

    /**
     * Writes the lease's holder note, a separate Redis key that says who holds the lock and since when. If the note
     * exists already, it is written again only if it would expire before the lease does.
     */
    void writeOrRefresh(HeldLeaseState held) {
        // The number of holder notes is limited, and ordinary locks could leave no room for the note of an elected
        // leader (whileLeader). So apply twice the limit if only a leader uses this lock.
        StoredNote note = getOrCreateNote(held, held.holders().isHeldOnlyForLeadership() ? 2 * MAX_NOTES : MAX_NOTES);
        if (note == null) {
            return;
        }
        note.extendToCover(held.lease().remaining());
        // If another thread has ended the lease meanwhile, delete the note. The other thread's cleanup may have run
        // before the write above.
        if (!held.lease().isHeld()) {
            stopTrackingNote(held);
            note.writeWithTtl(Duration.ZERO);
        }
    }

    /**
     * Cleans up the holder note (the record in Redis of which instance holds the lock) after a lease has ended. The
     * lock's key may outlive the release, as with {@code holdAtLeast}, so the note is set to expire together with that
     * key.
     *
     * @param keyRetention how long the lock's key stays in Redis; zero or less deletes the note at once
     */
    void expireNoteWithLockKey(HeldLeaseState held, Duration keyRetention) {
        StoredNote note = stopTrackingNote(held);
        if (note != null) {
            note.writeWithTtl(keyRetention);
        }
    }

    private synchronized @Nullable StoredNote getOrCreateNote(HeldLeaseState held, int limit) {
        return notes.size() < limit ? notes.computeIfAbsent(held, StoredNote::new) : notes.get(held);
    }

    private synchronized @Nullable StoredNote stopTrackingNote(HeldLeaseState held) {
        return notes.remove(held);
    }

    private final class StoredNote {

        private final HeldLeaseState held;
        private final String text;

        /**
         * When this note (the Redis key that tells who holds the lock) expires, as the time since the lock was
         * acquired.
         */
        private volatile Duration expiresAtHoldTime = Duration.ZERO;

        StoredNote(HeldLeaseState held) {
            this.held = held;
            this.text = createNoteFor(held).format();
        }

        /**
         * Rewrites the note (the Redis key that tells operators who holds the lock) if it would expire before the lease
         * does. The new TTL is twice the remaining lease, so that most renewals need no extra command for the note.
         */
        void extendToCover(Duration remaining) {
            Duration leaseEnd = held.heldDuration().plus(remaining);
            if (leaseEnd.compareTo(expiresAtHoldTime) > 0) {
                expiresAtHoldTime = leaseEnd.plus(remaining);
                writeWithTtl(remaining.plus(remaining));
            }
        }

        void writeWithTtl(Duration ttl) {
            OwnedKey owned = held.ownedKey();
            Mono.defer(() -> store.inspection().setHolderNote(owned.key(), owned.value(), text,
                            Math.max(0, ttl.toMillis()), owned.options().commandTimeout()))
                    .contextWrite(held.context())
                    .subscribe(null, failure -> {
                        expiresAtHoldTime = Duration.ZERO;
                        LOG.debug("The holder of {} was not noted: {}", WireText.shown(held.key()), failure.toString());
                    });
        }
    }
}
