package io.redislock.test.internal;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtensionKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One of several clients of an {@link InMemoryRedisServer}: adds client tracking, batches and what the queue needs. */
public final class TrackedSession extends InMemoryRedisSession {

    private final InMemoryRedisServer server;
    private final @Nullable Consumer<String> invalidated;

    TrackedSession(InMemoryRedisServer server, @Nullable Consumer<String> invalidated) {
        super(server.entries, server::now);
        this.server = server;
        this.invalidated = invalidated;
    }

    public SharedKeyBatch.Reply run(LockKey key, SharedKeyBatch batch) {
        Entry held = readAndTrack(key.onTheWire());
        InMemorySharedKey shared = findOrCreateSharedKey(key, held);
        boolean acquires = !batch.tokens().isEmpty();
        if (shared == null) {
            return new SharedKeyBatch.Reply(Collections.nCopies(batch.changes().size(), OwnedReply.OTHER),
                    acquires ? busyReply(key, Objects.requireNonNull(held)) : null);
        }
        List<OwnedReply> replies = new ArrayList<>();
        boolean changed = false;
        for (SharedKeyBatch.ReleaseOrExtension change : batch.changes()) {
            boolean owned = shared.hasLeaseOf(change.owner());
            replies.add(owned ? OwnedReply.DONE : OwnedReply.ABSENT);
            changed |= owned && shared.tryAddOrUpdateLease(change.owner(), change.expiry(),
                    change.operation() == ReleaseOrExtensionKind.PROLONG);
        }
        int before = shared.leaseCount();
        AcquireReply acquired = acquires
                ? shared.acquireLeases(batch.tokens(), key.sharing().maxHolders(), batch.expiry()) : null;
        if (changed || shared.leaseCount() > before) {
            storeOrDeleteIfExpired(key, shared);
        }
        return new SharedKeyBatch.Reply(replies, acquired);
    }

    /** PEXPIRE, on a key without readers or permits. */
    public boolean expire(String key, Duration life) {
        Entry entry = getUnlessExpired(key);
        return entry != null && getAndSet(key, entry.value(), life).isPresent();
    }

    @Override
    public void delete(String key) {
        if (server.entries.remove(key) != null) {
            server.invalidate(key, this);
        }
    }

    @Override
    void set(String key, Entry entry) {
        super.set(key, entry);
        server.invalidate(key, this);
    }

    @Override
    @Nullable Entry readAndTrack(String key) {
        Entry entry = super.readAndTrack(key);
        if (invalidated != null) {
            server.track(key, this);
        }
        return entry;
    }

    void onInvalidated(String key) {
        Objects.requireNonNull(invalidated).accept(key);
    }
}
