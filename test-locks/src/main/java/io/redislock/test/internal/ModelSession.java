package io.redislock.test.internal;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.Sharing;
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
 * One client's commands on keys in memory. They answer as the scripts do, and read and write when those do. The
 * library's own tests extend it with client tracking, and {@code ModelAgainstRedisTest} compares that with Redis. Not
 * thread-safe.
 */
public class ModelSession {

    /** When a key without expiry expires. */
    private static final long NEVER = Long.MAX_VALUE;

    record Entry(String value, long expiresAtNanos, @Nullable InMemorySharedKey shared) {
    }

    private final Map<String, Entry> entries;
    private final LongSupplier clock;
    private long startMicros = 1_700_000_000_000_000L;

    /** @param clock nanoseconds from zero on, so that they can be compared as numbers */
    ModelSession(Map<String, Entry> entries, LongSupplier clock) {
        this.entries = entries;
        this.clock = clock;
    }

    /** Sets the clock that fencing tokens are made from forward, or back. Nothing expires by it. */
    public void stepClock(Duration step) {
        startMicros += step.toNanos() / 1_000;
    }

    public AcquireReply acquire(LockKey key, List<OwnerToken> tokens, Duration expiry, @Nullable Fencing fencing) {
        Entry held = read(key.onTheWire());
        InMemorySharedKey shared = shared(key, held);
        if (shared != null) {
            int before = shared.size();
            AcquireReply reply = shared.admit(tokens, key.sharing().limit(), expiry);
            if (shared.size() > before) {
                save(key, shared);
            }
            return fencing == null || !reply.acquired() ? reply : mint(key, false, fencing);
        }
        InMemorySharedKey others = held == null ? null : held.shared();
        if (others != null && others.isFreeForWriter() && !key.sharing().isShared()) {
            held = null;
        }
        if (held != null && ownership(key, held, tokens.get(0).value()) != OwnedReply.DONE) {
            return busy(key, held);
        }
        lease(key, held, tokens.get(0).value(), expiry, true);
        return fencing == null ? AcquireReply.ACQUIRED : mint(key, held != null, fencing);
    }

    public TakeReply take(LockKey key, String value, Duration expiry) {
        Entry held = read(key.onTheWire());
        if (held != null && shared(key, held) == null) {
            return ownership(key, held, value) == OwnedReply.DONE ? TakeReply.BUSY_WITH_EQUAL_VALUE : TakeReply.BUSY;
        }
        lease(key, held, value, expiry, true);
        return TakeReply.TAKEN;
    }

    public OwnedReply release(LockKey key, String value) {
        return ifOwned(key, value, Duration.ZERO, false);
    }

    public OwnedReply evict(LockKey key) {
        Entry held = live(key.onTheWire());
        if (held == null) {
            return OwnedReply.ABSENT;
        }
        boolean generated = held.expiresAtNanos() != NEVER && held.value().matches("[0-9a-f]{32}");
        return generated ? release(key, held.value()) : OwnedReply.OTHER;
    }

    public OwnedReply extend(LockKey key, String value, Duration expiry) {
        return ifOwned(key, value, expiry, false);
    }

    public OwnedReply prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing) {
        OwnedReply reply = ifOwned(key, value, expiry, true);
        if (reply == OwnedReply.DONE && fencing != null && !key.sharing().isShared()) {
            Entry last = read(key.companion());
            boolean lost = token(last) < fencing.token();
            keepToken(key, lost ? fencing.token() : token(last), fencing, lost ? null : last);
        }
        return reply;
    }

    /** GET. Of a key with readers or permits, only the header. */
    public Optional<String> get(String key) {
        return Optional.ofNullable(read(key)).map(Entry::value);
    }

    public StoredLock leases(LockKey key) {
        Entry held = read(key.onTheWire());
        if (held == null) {
            return StoredLock.FREE;
        }
        InMemorySharedKey shared = held.shared();
        return shared != null ? shared.leases() : StoredLock.parse(held.value(),
                held.expiresAtNanos() == NEVER ? -1 : (held.expiresAtNanos() - now()) / 1_000_000);
    }

    /** SET .. GET, without expiry if {@code life} is {@code null}. */
    public Optional<String> swap(String key, String value, @Nullable Duration life) {
        Entry before = live(key);
        set(key, new Entry(value, life == null ? NEVER : after(life), null));
        return Optional.ofNullable(before).map(Entry::value);
    }

    public void delete(String key) {
        entries.remove(key);
    }

    AcquireReply busy(LockKey key, Entry held) {
        if (held.expiresAtNanos() == NEVER) {
            return AcquireReply.busy(null);
        }
        InMemorySharedKey shared = held.shared();
        if (!key.sharing().isCompatibleWith(shared == null ? Sharing.NONE : shared.sharing())) {
            return AcquireReply.OTHER_KIND;
        }
        return shared == null ? AcquireReply.busy(Duration.ofNanos(Math.max(0, held.expiresAtNanos() - now())))
                : AcquireReply.heldByReaders(shared.untilLastHolderEnds());
    }

    /** The leases that a command for a shared key is about; {@code null} unless the key is free or of its kind. */
    @Nullable InMemorySharedKey shared(LockKey key, @Nullable Entry held) {
        if (!key.sharing().isShared()) {
            return null;
        }
        if (held == null) {
            return new InMemorySharedKey(key.sharing(), clock);
        }
        return held.value().equals(key.sharing().header()) ? held.shared() : null;
    }

    private OwnedReply ifOwned(LockKey key, String value, Duration expiry, boolean neverShorten) {
        Entry held = read(key.onTheWire());
        OwnedReply reply = ownership(key, held, value);
        if (reply == OwnedReply.DONE) {
            lease(key, held, value, expiry, neverShorten);
        }
        return reply;
    }

    private OwnedReply ownership(LockKey key, @Nullable Entry held, String value) {
        if (held == null) {
            return OwnedReply.ABSENT;
        }
        InMemorySharedKey shared = shared(key, held);
        if (shared != null) {
            return shared.has(value) ? OwnedReply.DONE : OwnedReply.ABSENT;
        }
        return !key.sharing().isShared() && held.value().equals(value) ? OwnedReply.DONE : OwnedReply.OTHER;
    }

    private void lease(LockKey key, @Nullable Entry held, String value, Duration expiry, boolean neverShorten) {
        InMemorySharedKey shared = shared(key, held);
        if (shared != null) {
            if (shared.set(value, expiry, neverShorten)) {
                save(key, shared);
            }
        } else if (!neverShorten || held == null || held.expiresAtNanos() < after(expiry)
                || held.expiresAtNanos() == NEVER) {
            save(key, new Entry(value, after(expiry), null));
        }
    }

    void save(LockKey key, InMemorySharedKey shared) {
        save(key, new Entry(shared.sharing().header(), shared.endNanos(), shared));
    }

    private void save(LockKey key, Entry entry) {
        if (entry.expiresAtNanos() <= now()) {
            delete(key.onTheWire());
        } else {
            set(key.onTheWire(), entry);
            read(key.onTheWire()); // keeps the key watched
        }
    }

    private AcquireReply mint(LockKey key, boolean heldBefore, Fencing fencing) {
        Entry last = read(key.companion());
        long micros = startMicros + now() / 1_000;
        long minted = heldBefore && last != null ? token(last) : Math.max(token(last) + 1, micros);
        keepToken(key, minted, fencing, last);
        return AcquireReply.fenced(minted);
    }

    private void keepToken(LockKey key, long token, Fencing fencing, @Nullable Entry neverShorten) {
        long end = Math.max(after(fencing.retention()), neverShorten == null ? 0 : neverShorten.expiresAtNanos());
        set(key.companion(), new Entry(Long.toString(token), end, null));
    }

    private static long token(@Nullable Entry last) {
        return last == null ? 0 : Long.parseLong(last.value());
    }

    void set(String key, Entry entry) {
        entries.put(key, entry);
    }

    /** As {@link #live}, for the commands after which Redis tracks the key. */
    @Nullable Entry read(String key) {
        return live(key);
    }

    @Nullable Entry live(String key) {
        Entry entry = entries.get(key);
        if (entry != null && entry.expiresAtNanos() <= now()) {
            delete(key);
            return null;
        }
        return entry;
    }

    private long now() {
        return clock.getAsLong();
    }

    private long after(Duration life) {
        return now() + life.toNanos();
    }
}
