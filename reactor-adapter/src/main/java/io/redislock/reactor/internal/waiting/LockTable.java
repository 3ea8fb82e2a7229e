package io.redislock.reactor.internal.waiting;

import io.redislock.LockOptions;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.HolderRelease;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.holding.LocalWaitersLeaseListener;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.queue.CrossProcessQueueManager;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.ObjIntConsumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

/**
 * The entries of all keys that this process wants or holds. It passes each event on to the {@link LockEntry} of its
 * key, whether it comes from a caller, a lease or the server.
 */
public final class LockTable implements KeyWatcher, LocalWaitersLeaseListener {

    private final Map<String, LockEntry> entries = new ConcurrentHashMap<>();
    private final WaitEnvironment environment;
    private volatile @Nullable LeaseServices watchedLeases;

    public LockTable(LockStore store, TimeSource clock, ShutdownPhaseTracker closing, AdmissionControl admission,
            CallbackThreadChooser signals, SafeListener listener) {
        // A busy key without an expiry may hold application data. The warning about that is limited to three keys a
        // day, because one naming mistake can cause any number of such collisions.
        this.environment = new WaitEnvironment(store, clock, clock.nanoTime(), closing, admission, signals, listener,
                new CrossProcessQueueManager(store, closing, clock),
                new PerSubjectThrottle(clock, Duration.ofDays(1), 3));
    }

    public AdmissionControl admission() {
        return environment.admission();
    }

    /** Takes the argument apart from the event, so that the event can be a constant method reference. */
    private <T> void tell(String keyOnTheWire, BiConsumer<LockEntry, T> event, T argument) {
        LockEntry entry = entries.get(keyOnTheWire);
        if (entry != null) {
            event.accept(entry, argument);
        }
    }

    // ---- callers --------------------------------------------------------------------------------------------------

    /** @param emptyWhenBusy whether to complete empty, instead of failing, when the lock was busy to the end */
    public Waiter newWaiter(LeaseServices leases, LockKey key, LockOptions options, boolean emptyWhenBusy) {
        return new Waiter(leases, environment, key, options, emptyWhenBusy);
    }

    /** To be subscribed to once. Cancelling the subscription does nothing: use {@link #cancel}. */
    public Mono<HeldLease> acquire(Waiter waiter) {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super HeldLease> subscriber) {
                subscriber.onSubscribe(Operators.emptySubscription());
                start(waiter, subscriber);
            }
        };
    }

    /** A candidate for leader does not wait for Redis, because its election already deals with an outage. */
    private void start(Waiter waiter, CoreSubscriber<? super HeldLease> subscriber) {
        CallContext call = CallContext.of(subscriber.currentContext());
        EnclosingLocks outer = call.enclosingRunningScope();
        if (outer != null && !call.isForLeaderTerm()) {
            waiter.outageWait = new OutageWait(waiter, outer, () -> join(waiter));
        }
        boolean mayRideOut = waiter.outageWait != null;
        if (waiter.tryAdmit(subscriber, call, waitersFor(waiter.key().onTheWire()), mayRideOut)) {
            StoreFailure unreachable = !mayRideOut ? null
                    : environment.store().unreachable(waiter.key(), waiter.options.commandTimeout());
            if (unreachable != null) {
                waiter.onFailure(unreachable);
            } else if (waiter.isRejectedByClosing()) {
                // The entry would reject it too. But closing waits for entries, and retries would keep creating them.
                waiter.signalUnavailable(Unavailable.closed(waiter.key()));
            } else {
                join(waiter);
            }
        }
    }

    private void join(Waiter waiter) {
        while (!entry(waiter.key().onTheWire()).join(waiter)) {
            // The entry has ended in between, and has left the table.
        }
    }

    public void cancel(Waiter waiter) {
        waiter.cancel();
        tell(waiter.key().onTheWire(), LockEntry::cancelled, waiter);
    }

    private LockEntry entry(String key) {
        LockEntry known = entries.get(key);
        return known != null ? known
                : entries.computeIfAbsent(key, absent -> new LockEntry(environment, entries, absent));
    }

    private int waitersFor(String keyOnTheWire) {
        LockEntry entry = entries.get(keyOnTheWire);
        return entry == null ? 0 : entry.waiters();
    }

    /** Ends the waits and leases that closing no longer allows. */
    public void dismiss() {
        entries.values().forEach(LockEntry::dismiss);
        if (environment.shutdown().isClosed()) {
            // This comes last, or a waiter would hear of a timeout instead of the closing.
            entries.keySet().forEach(environment.store()::timeOutAttemptsAwaitingConnection);
        }
    }

    // ---- holders --------------------------------------------------------------------------------------------------

    @Override
    public void handOffOrRelease(HolderRelease release) {
        LockEntry entry = entries.get(keyOf(release.held()));
        if (entry == null || !entry.workEnded(release)) {
            release.releaseKey();
        }
    }

    @Override
    public void onReleaseSent(HeldLease lease) {
        tell(keyOf(lease), LockEntry::releaseSent, lease);
    }

    @Override
    public void onReleaseReply(String keyOnTheWire) {
        LockEntry entry = entries.get(keyOnTheWire);
        if (entry != null) {
            entry.releaseAnswered();
        }
    }

    @Override
    public void onLeaseLost(HeldLease lease) {
        tell(keyOf(lease), LockEntry::lost, lease);
    }

    /** A caller has set the expiry of a key by its value, which may be that of a lease. */
    public void expirySet(LockKey key, String value, Validity validity) {
        tell(key.onTheWire(), (entry, until) -> entry.expirySet(value, until), validity);
    }

    private static String keyOf(HeldLease lease) {
        return lease.ownedKey().key().onTheWire();
    }

    /** The leases that are held on one key. */
    public List<HeldLease> holders(LockKey key) {
        List<HeldLease> held = new ArrayList<>();
        tell(key.onTheWire(), (entry, leases) -> entry.inspect(leases::add, (first, callers) -> { }), held);
        return held;
    }

    /** Shows each held lease, and the first waiter of each key with the number of its waiters. */
    public void inspect(Consumer<HeldLease> holders, ObjIntConsumer<Waiter> waiters) {
        entries.values().forEach(entry -> entry.inspect(holders, waiters));
    }

    // ---- the server -----------------------------------------------------------------------------------------------

    /** Begins to hear from the store, also for the leases that have left the table. To be called once. */
    public void watch(LeaseServices leases) {
        watchedLeases = leases;
        environment.store().watch(this);
    }

    @Override
    public boolean isAwaited(String keyOnTheWire) {
        return waitersFor(keyOnTheWire) > 0;
    }

    @Override
    public void changed(String keyOnTheWire) {
        LockEntry entry = entries.get(keyOnTheWire);
        if (entry != null) {
            entry.changed();
            return;
        }
        String lock = CrossProcessQueueManager.lockKeyOf(keyOnTheWire);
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

    @Override
    public void mayHaveLostWrites(Predicate<String> keysOnTheWire) {
        Objects.requireNonNull(watchedLeases, "watched").replayReleases(keysOnTheWire);
    }

    @Override
    public void primaryReplaced(Predicate<String> keysOnTheWire) {
        List<HeldLease> held = new ArrayList<>();
        of(keysOnTheWire).forEach(entry -> entry.inspect(held::add, (first, callers) -> { }));
        held.forEach(HeldLease::reassert);
        mayHaveLostWrites(keysOnTheWire);
    }

    private Stream<LockEntry> of(Predicate<String> keysOnTheWire) {
        return entries.entrySet().stream().filter(entry -> keysOnTheWire.test(entry.getKey())).map(Map.Entry::getValue);
    }
}
