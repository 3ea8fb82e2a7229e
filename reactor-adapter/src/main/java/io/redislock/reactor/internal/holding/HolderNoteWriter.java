package io.redislock.reactor.internal.holding;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OwnedKey;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Writes each {@link HolderNote} to the key {@code <key>:redislock-holder-<hash of the owner value>}.
 *
 * <p>A release deletes the note. If the lock's key outlives the release, as with {@code holdAtLeast}, the note expires
 * together with the key instead.
 *
 * <p>The number of notes is limited. If a lease gets no note because of that, the write is tried again when the lease
 * is extended.
 */
public final class HolderNoteWriter {

    /** A lease that is released sooner gets no note, and so costs no extra command. */
    static final Duration MIN_HOLD_TIME = Duration.ofSeconds(1);

    private static final int MAX_NOTES = 1_000;

    private final String instanceName;
    private final LockStore store;
    @GuardedBy("this")
    private final Map<HeldLeaseState, StoredNote> notes = new HashMap<>();

    public HolderNoteWriter(String instanceName, LockStore store) {
        this.store = store;
        this.instanceName = instanceName;
    }

    public HolderNote createNoteFor(HeldLeaseState held) {
        return new HolderNote(instanceName, held.clock().wallMillis() - held.heldDuration().toMillis());
    }

    void writeOrRefresh(HeldLeaseState held) {
        // A leader has a higher limit, because ordinary locks could otherwise leave no room for its note.
        StoredNote note = getOrCreateNote(held, held.holders().isHeldOnlyForLeadership() ? 2 * MAX_NOTES : MAX_NOTES);
        if (note == null) {
            return;
        }
        note.extendToCover(held.lease().remaining());
        // If another thread has ended the lease meanwhile, its cleanup may have run before the write above.
        if (!held.lease().isHeld()) {
            stopTrackingNote(held);
            note.writeWithTtl(Duration.ZERO);
        }
    }

    /** A {@code keyRetention} of zero or less deletes the note at once. */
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

        /** When the note expires, measured like {@link HeldLeaseState#heldDuration()}. */
        private volatile Duration expiresAtHoldTime = Duration.ZERO;

        StoredNote(HeldLeaseState held) {
            this.held = held;
            this.text = createNoteFor(held).format();
        }

        /** The TTL is twice the remaining lease, so that most renewals need no extra command for the note. */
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
