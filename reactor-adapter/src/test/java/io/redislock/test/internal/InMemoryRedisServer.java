package io.redislock.test.internal;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** What locks use of a Redis server: keys that expire, and client tracking. Not thread-safe. */
public final class InMemoryRedisServer {

    final Map<String, InMemoryRedisSession.Entry> entries = new LinkedHashMap<>();
    private final LongSupplier nanoTime;
    private final long startNanos;
    /** As in Redis, an entry stays until its key changes, even if the key is absent or the reader has left. */
    private final Map<String, Set<TrackedSession>> readers = new LinkedHashMap<>();

    public InMemoryRedisServer(LongSupplier nanoTime) {
        this(nanoTime, nanoTime.getAsLong());
    }

    private InMemoryRedisServer(LongSupplier nanoTime, long startNanos) {
        this.nanoTime = nanoTime;
        this.startNanos = startNanos;
    }

    /** @param invalidated told when another session changes a key that this one has read; {@code null} for none */
    public TrackedSession connect(@Nullable Consumer<String> invalidated) {
        return new TrackedSession(this, invalidated);
    }

    /** Removes the keys that have expired. Until then an expiry is reported only when a command meets it. */
    public void expireKeys() {
        keys().forEach(connect(null)::getUnlessExpired);
    }

    /** Forgets all keys and their readers, and reports nothing. */
    public void flush() {
        entries.clear();
        readers.clear();
    }

    /** A replica that has all writes so far except the marks of waiting writers, and gets no more. */
    public InMemoryRedisServer replica() {
        InMemoryRedisServer replica = new InMemoryRedisServer(nanoTime, startNanos);
        entries.forEach((key, entry) -> replica.entries.put(key, copyOf(entry)));
        return replica;
    }

    private InMemoryRedisSession.Entry copyOf(InMemoryRedisSession.Entry entry) {
        InMemorySharedKey shared = entry.shared();
        if (shared == null) {
            return entry;
        }
        InMemorySharedKey copy = new InMemorySharedKey(shared.sharing(), this::now);
        shared.toStoredLock().leases()
                .forEach((owner, millis) -> copy.tryAddOrUpdateLease(owner, Duration.ofMillis(millis), false));
        return new InMemoryRedisSession.Entry(entry.value(), copy.latestLeaseExpiryNanos(), copy);
    }

    /** Goes on with the keys of this replica, and reports nothing. */
    public void promote(InMemoryRedisServer replica) {
        flush();
        entries.putAll(replica.entries);
    }

    public List<String> keys() {
        return List.copyOf(entries.keySet());
    }

    public List<String> trackedKeys() {
        return List.copyOf(readers.keySet());
    }

    /** Reports a change, real or not, to those that have read the key since the last one, except to its author. */
    public void invalidate(String key, @Nullable TrackedSession author) {
        Set<TrackedSession> toNotify = readers.remove(key);
        if (toNotify != null) {
            toNotify.remove(author);
            toNotify.forEach(reader -> reader.onInvalidated(key));
        }
    }

    void track(String key, TrackedSession reader) {
        readers.computeIfAbsent(key, first -> new LinkedHashSet<>()).add(reader);
    }

    /** Nanoseconds since this was made, so that they can be compared as numbers. */
    long now() {
        return nanoTime.getAsLong() - startNanos;
    }
}
