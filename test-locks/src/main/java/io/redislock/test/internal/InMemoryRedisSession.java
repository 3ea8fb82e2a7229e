package io.redislock.test.internal;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.store.Fencing;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * An in-memory model of the commands that one client sends to Redis. Each command gives the same reply as the
 * corresponding Lua script, and reads and writes keys in the same order. This class is not thread-safe.
 *
 * <p>The library's own tests use a subclass that adds tracking, and {@code ModelAgainstRedisTest} checks it against a
 * real Redis.
 */
public class InMemoryRedisSession {

    private static final long NO_EXPIRY = Long.MAX_VALUE;

    record Entry(String value, long expiresAtNanos, @Nullable InMemorySharedKey shared) {
    }

    private final Map<String, Entry> entries;
    private final LongSupplier clock;
    private long fencingClockOriginMicros = 1_700_000_000_000_000L;

    /** The clock must count nanoseconds up from zero, so that times can be compared as plain numbers. */
    InMemoryRedisSession(Map<String, Entry> entries, LongSupplier clock) {
        this.entries = entries;
        this.clock = clock;
    }

    /** Moves the clock from which fencing tokens are derived. The expiry of keys is not affected. */
    public void shiftFencingClock(Duration step) {
        fencingClockOriginMicros += step.toNanos() / 1_000;
    }

    public AcquireReply acquire(LockKey key, List<OwnerToken> tokens, Duration expiry, @Nullable Fencing fencing) {
        Entry held = readAndTrack(key.onTheWire());
        InMemorySharedKey shared = findOrCreateSharedKey(key, held);
        if (shared != null) {
            int before = shared.leaseCount();
            AcquireReply reply = shared.acquireLeases(tokens, key.sharing().maxHolders(), expiry);
            if (shared.leaseCount() > before) {
                storeOrDeleteIfExpired(key, shared);
            }
            return fencing == null || !reply.acquired() ? reply : issueFencingToken(key, false, fencing);
        }
        InMemorySharedKey others = held == null ? null : held.shared();
        if (others != null && others.hasOnlyWaitingWriter() && !key.sharing().isShared()) {
            held = null;
        }
        if (held != null && checkOwnership(key, held, tokens.get(0).value()) != OwnedReply.DONE) {
            return busyReply(key, held);
        }
        writeLease(key, held, tokens.get(0).value(), expiry, true);
        return fencing == null ? AcquireReply.ACQUIRED : issueFencingToken(key, held != null, fencing);
    }

    public TakeReply take(LockKey key, String value, Duration expiry) {
        Entry held = readAndTrack(key.onTheWire());
        if (held != null && findOrCreateSharedKey(key, held) == null) {
            return checkOwnership(key, held, value) == OwnedReply.DONE ? TakeReply.BUSY_WITH_EQUAL_VALUE
                    : TakeReply.BUSY;
        }
        writeLease(key, held, value, expiry, true);
        return TakeReply.TAKEN;
    }

    public OwnedReply release(LockKey key, String value) {
        return setExpiryIfOwned(key, value, Duration.ZERO, false);
    }

    public OwnedReply deleteLockIfOwnerGenerated(LockKey key) {
        Entry held = getUnlessExpired(key.onTheWire());
        if (held == null) {
            return OwnedReply.ABSENT;
        }
        boolean generated = held.expiresAtNanos() != NO_EXPIRY && held.value().matches("[0-9a-f]{32}");
        return generated ? release(key, held.value()) : OwnedReply.OTHER;
    }

    public OwnedReply extend(LockKey key, String value, Duration expiry) {
        return setExpiryIfOwned(key, value, expiry, false);
    }

    public OwnedReply prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing) {
        OwnedReply reply = setExpiryIfOwned(key, value, expiry, true);
        if (reply == OwnedReply.DONE && fencing != null && !key.sharing().isShared()) {
            Entry last = readAndTrack(key.companion());
            boolean lost = parseFencingToken(last) < fencing.token();
            storeFencingToken(key, lost ? fencing.token() : parseFencingToken(last), fencing, lost ? null : last);
        }
        return reply;
    }

    /**
     * Models {@code GET}. For a shared key, it returns only the header that names the kind of lock, without the holders
     * that follow it in a real Redis.
     */
    public Optional<String> get(String key) {
        return Optional.ofNullable(readAndTrack(key)).map(Entry::value);
    }

    public StoredLock readLeases(LockKey key) {
        Entry held = readAndTrack(key.onTheWire());
        if (held == null) {
            return StoredLock.FREE;
        }
        InMemorySharedKey shared = held.shared();
        return shared != null ? shared.toStoredLock() : StoredLock.parse(held.value(),
                held.expiresAtNanos() == NO_EXPIRY ? -1 : (held.expiresAtNanos() - nowNanos()) / 1_000_000);
    }

    /** Models {@code SET .. GET}: stores the value and returns the previous one. A null {@code ttl} means no expiry. */
    public Optional<String> getAndSet(String key, String value, @Nullable Duration ttl) {
        Entry before = getUnlessExpired(key);
        set(key, new Entry(value, ttl == null ? NO_EXPIRY : deadlineAfter(ttl), null));
        return Optional.ofNullable(before).map(Entry::value);
    }

    public void delete(String key) {
        entries.remove(key);
    }

    AcquireReply busyReply(LockKey key, Entry held) {
        if (held.expiresAtNanos() == NO_EXPIRY) {
            return AcquireReply.busy(null);
        }
        InMemorySharedKey shared = held.shared();
        if (!key.sharing().isAllowedOnSameKeyAs(shared == null ? SharingMode.NONE : shared.sharing())) {
            return AcquireReply.OTHER_KIND;
        }
        return shared == null ? AcquireReply.busy(Duration.ofNanos(Math.max(0, held.expiresAtNanos() - nowNanos())))
                : AcquireReply.heldByReaders(shared.timeUntilLastHolderExpires());
    }

    /** Returns {@code null} if the request is for an exclusive lock, or if a different kind of lock is held. */
    @Nullable InMemorySharedKey findOrCreateSharedKey(LockKey key, @Nullable Entry held) {
        if (!key.sharing().isShared()) {
            return null;
        }
        if (held == null) {
            return new InMemorySharedKey(key.sharing(), clock);
        }
        return held.value().equals(key.sharing().redisValuePrefix()) ? held.shared() : null;
    }

    private OwnedReply setExpiryIfOwned(LockKey key, String value, Duration expiry, boolean neverShorten) {
        Entry held = readAndTrack(key.onTheWire());
        OwnedReply reply = checkOwnership(key, held, value);
        if (reply == OwnedReply.DONE) {
            writeLease(key, held, value, expiry, neverShorten);
        }
        return reply;
    }

    private OwnedReply checkOwnership(LockKey key, @Nullable Entry held, String value) {
        if (held == null) {
            return OwnedReply.ABSENT;
        }
        InMemorySharedKey shared = findOrCreateSharedKey(key, held);
        if (shared != null) {
            return shared.hasLeaseOf(value) ? OwnedReply.DONE : OwnedReply.ABSENT;
        }
        return !key.sharing().isShared() && held.value().equals(value) ? OwnedReply.DONE : OwnedReply.OTHER;
    }

    private void writeLease(LockKey key, @Nullable Entry held, String value, Duration expiry, boolean neverShorten) {
        InMemorySharedKey shared = findOrCreateSharedKey(key, held);
        if (shared != null) {
            if (shared.tryAddOrUpdateLease(value, expiry, neverShorten)) {
                storeOrDeleteIfExpired(key, shared);
            }
        } else if (!neverShorten || held == null || held.expiresAtNanos() < deadlineAfter(expiry)
                || held.expiresAtNanos() == NO_EXPIRY) {
            storeOrDeleteIfExpired(key, new Entry(value, deadlineAfter(expiry), null));
        }
    }

    void storeOrDeleteIfExpired(LockKey key, InMemorySharedKey shared) {
        storeOrDeleteIfExpired(key,
                new Entry(shared.sharing().redisValuePrefix(), shared.latestLeaseExpiryNanos(), shared));
    }

    private void storeOrDeleteIfExpired(LockKey key, Entry entry) {
        if (entry.expiresAtNanos() <= nowNanos()) {
            delete(key.onTheWire());
        } else {
            set(key.onTheWire(), entry);
            // A write ends the tracking of a key, so the key is read again.
            readAndTrack(key.onTheWire());
        }
    }

    private AcquireReply issueFencingToken(LockKey key, boolean heldBefore, Fencing fencing) {
        Entry last = readAndTrack(key.companion());
        long micros = fencingClockOriginMicros + nowNanos() / 1_000;
        long minted = heldBefore && last != null ? parseFencingToken(last)
                : Math.max(parseFencingToken(last) + 1, micros);
        storeFencingToken(key, minted, fencing, last);
        return AcquireReply.fenced(minted);
    }

    private void storeFencingToken(LockKey key, long token, Fencing fencing, @Nullable Entry previous) {
        long end = Math.max(deadlineAfter(fencing.retention()), previous == null ? 0 : previous.expiresAtNanos());
        set(key.companion(), new Entry(Long.toString(token), end, null));
    }

    private static long parseFencingToken(@Nullable Entry last) {
        return last == null ? 0 : Long.parseLong(last.value());
    }

    void set(String key, Entry entry) {
        entries.put(key, entry);
    }

    /** Reads a key where a real Redis would start tracking it. A subclass adds the tracking. */
    @Nullable Entry readAndTrack(String key) {
        return getUnlessExpired(key);
    }

    @Nullable Entry getUnlessExpired(String key) {
        Entry entry = entries.get(key);
        if (entry != null && entry.expiresAtNanos() <= nowNanos()) {
            delete(key);
            return null;
        }
        return entry;
    }

    private long nowNanos() {
        return clock.getAsLong();
    }

    private long deadlineAfter(Duration ttl) {
        return nowNanos() + ttl.toNanos();
    }
}
