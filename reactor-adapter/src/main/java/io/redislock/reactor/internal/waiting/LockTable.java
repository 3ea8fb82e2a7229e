package io.redislock.reactor.internal.waiting;

import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.HolderRelease;
import io.redislock.reactor.internal.holding.LeaseEvents;
import io.redislock.reactor.internal.holding.Signals;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.ObjIntConsumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The entries of all keys that this process wants or holds. It passes the events of a key on to its entry. Closing
 * waits for each entry.
 */
public final class LockTable implements KeyWatcher, LeaseEvents {

    /** A moment that never comes. */
    static final long NEVER = Long.MAX_VALUE;
    /** Far beyond any wait, and still countable. */
    static final Duration ENDLESS = Duration.ofDays(10_000);

    private final LockStore store;
    private final Time clock;
    private final long originNanos;
    private final Map<String, LockEntry> entries = new ConcurrentHashMap<>();
    private final Closing closing;
    private final Admission admission;
    private final Signals signals;
    private final ProcessQueues queues;

    public LockTable(LockStore store, Time clock, Closing closing, Admission admission, Signals signals) {
        this.signals = signals;
        this.admission = admission;
        this.closing = closing;
        this.store = store;
        this.clock = clock;
        this.originNanos = clock.nanoTime();
        this.queues = new ProcessQueues(store, closing, clock);
    }

    LockStore store() {
        return store;
    }

    Signals signals() {
        return signals;
    }

    Time clock() {
        return clock;
    }

    /** Monotonic nanoseconds since this was made, so that they can be compared as numbers. */
    long now() {
        return clock.nanoTime() - originNanos;
    }

    /** The moment that comes this much later. */
    static long after(long nanos, Duration duration) {
        return nanos + (duration.compareTo(ENDLESS) < 0 ? duration : ENDLESS).toNanos();
    }

    // ---- callers and holders --------------------------------------------------------------------------------------

    ProcessQueues queues() {
        return queues;
    }

    public Admission admission() {
        return admission;
    }

    int waitingFor(LockKey key) {
        LockEntry entry = entries.get(key.onTheWire());
        return entry == null ? 0 : entry.waiters();
    }

    void join(Waiter waiter) {
        String key = waiter.key().onTheWire();
        while (!entry(key).join(waiter)) {
            // The entry has ended in between, and has left the table.
        }
    }

    private LockEntry entry(String key) {
        LockEntry known = entries.get(key);
        return known != null ? known : entries.computeIfAbsent(key, absent -> new LockEntry(this, absent));
    }

    void leave(Waiter waiter) {
        LockEntry entry = entries.get(waiter.key().onTheWire());
        if (entry != null) {
            entry.cancelled(waiter);
        }
    }

    @Override
    public boolean isWaitedFor(HeldLease lease) {
        return isAwaited(lease.owned().key().onTheWire());
    }

    @Override
    public boolean isAwaited(String keyOnTheWire) {
        LockEntry entry = entries.get(keyOnTheWire);
        return entry != null && entry.waiters() > 0;
    }

    @Override
    public void handOn(HolderRelease release) {
        LockEntry entry = entries.get(release.held().owned().key().onTheWire());
        if (entry == null || !entry.workEnded(release)) {
            release.releaseKey();
        }
    }

    @Override
    public void releaseSent(HeldLease lease) {
        LockEntry entry = entries.get(lease.owned().key().onTheWire());
        if (entry != null) {
            entry.releaseSent(lease);
        }
    }

    @Override
    public void lost(HeldLease lease) {
        LockEntry entry = entries.get(lease.owned().key().onTheWire());
        if (entry != null) {
            entry.lost(lease);
        }
    }

    /** A caller has set the expiry of a key by its value, which may be that of a lease. */
    public void expirySet(LockKey key, String value, Validity validity) {
        LockEntry entry = entries.get(key.onTheWire());
        if (entry != null) {
            entry.expirySet(value, validity);
        }
    }

    @Override
    public void releaseAnswered(String keyOnTheWire) {
        LockEntry entry = entries.get(keyOnTheWire);
        if (entry != null) {
            entry.releaseAnswered();
        }
    }

    /** The entry has ended. */
    void remove(String key, LockEntry entry) {
        entries.remove(key, entry);
        entry.done();
    }

    /** The leases that are held on one key. */
    public List<HeldLease> holders(LockKey key) {
        List<HeldLease> held = new ArrayList<>();
        LockEntry entry = entries.get(key.onTheWire());
        if (entry != null) {
            entry.inspect(held::add, (first, callers) -> { });
        }
        return held;
    }

    /** Shows each held lease, and the first waiter of each key with the number of its waiters. */
    public void inspect(Consumer<HeldLease> holders, ObjIntConsumer<Waiter> waiters) {
        entries.values().forEach(entry -> entry.inspect(holders, waiters));
    }

    // ---- what happens on the server -------------------------------------------------------------------------------

    @Override
    public void changed(String keyOnTheWire) {
        LockEntry entry = entries.get(keyOnTheWire);
        if (entry != null) {
            entry.changed();
            return;
        }
        String lock = ProcessQueues.lockOf(keyOnTheWire);
        LockEntry queued = lock == null ? null : entries.get(lock);
        if (queued != null) {
            queued.queueChanged();
        }
    }

    @Override
    public void mayHaveChanged(Predicate<String> keysOnTheWire) {
        of(keysOnTheWire).forEach(LockEntry::mayHaveChanged);
    }

    @Override
    public void unwatched(Predicate<String> keysOnTheWire) {
        of(keysOnTheWire).forEach(LockEntry::unwatched);
    }

    private Stream<LockEntry> of(Predicate<String> keysOnTheWire) {
        return entries.entrySet().stream().filter(entry -> keysOnTheWire.test(entry.getKey())).map(Map.Entry::getValue);
    }

    /** Whether the server reports when this key changes. */
    boolean isWatched(String keyOnTheWire) {
        return store.isWatched(keyOnTheWire);
    }

    // ---- closing --------------------------------------------------------------------------------------------------

    Closing closing() {
        return closing;
    }

    /** Ends the waits and leases that closing no longer allows. */
    public void dismiss() {
        entries.values().forEach(LockEntry::dismiss);
    }
}
