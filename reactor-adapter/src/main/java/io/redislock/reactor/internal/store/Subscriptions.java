package io.redislock.reactor.internal.store;

import io.redislock.reactor.internal.time.Time;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * Reports changes by Pub/Sub on one connection, much as tracking would. Each key has a channel, which is subscribed to
 * when a read finds the key busy. A process leaves it at a second message without a read in between, so a release
 * reaches only the front of the queue.
 *
 * <pre>
 *   busy ----> JOINING ---- subscribed ----> JOINED ---- no longer needed ----> LEAVING ---- unsubscribed
 * </pre>
 *
 * <p>A message may be missed before JOINED and after it, so both confirmations count as a change. A key has at most one
 * command in flight, which keeps its commands in order although they are sent outside the monitor.
 */
public final class Subscriptions {

    /** Each command is answered by {@link #subscribed}, {@link #unsubscribed} or {@link #failed}. */
    public interface Channels {

        void subscribe(String key);

        void unsubscribe(String key);
    }

    /** Further keys are polled for. */
    static final int MOST = 4096;

    private enum State { JOINING, JOINED, LEAVING }

    private static final class Subscription {

        private State state = State.JOINING;
        /** Whether the key was found busy since the last message. */
        private boolean wanted;
        private long readNanos;
    }

    private final Channels channels;
    private final KeyWatcher watcher;
    private final Predicate<String> keys;
    private final Time time;
    private final Map<String, Subscription> byKey = new HashMap<>();
    private final Disposable.Swap sweep = Disposables.swap();
    private boolean sweeping;
    private volatile boolean open;

    /** @param keys that the server of this connection has */
    public Subscriptions(Channels channels, KeyWatcher watcher, Predicate<String> keys, Time time) {
        this.channels = channels;
        this.watcher = watcher;
        this.keys = keys;
        this.time = time;
    }

    /** The connection works. Callers that wait already ask again, which subscribes for them. */
    public void open() {
        synchronized (this) {
            open = !sweep.isDisposed();
        }
        watcher.mayHaveChanged(keys.and(watcher::isAwaited));
    }

    public boolean isOpen() {
        return open;
    }

    /** Whether a further key can be subscribed to. */
    public synchronized boolean hasRoom() {
        return open && byKey.size() < MOST;
    }

    public synchronized boolean isEmpty() {
        return byKey.isEmpty();
    }

    /** Notes the confirmations that are outstanding now, and returns a test of whether one of them still is. */
    public synchronized BooleanSupplier outstanding() {
        Map<Subscription, State> before = new IdentityHashMap<>();
        byKey.values().stream().filter(each -> each.state != State.JOINED)
                .forEach(each -> before.put(each, each.state));
        return () -> {
            synchronized (this) {
                return byKey.values().stream().anyMatch(each -> before.get(each) == each.state);
            }
        };
    }

    /** To be called after the reply was delivered, when callers that do not wait have left. */
    public void foundBusy(String lock) {
        if (watcher.isAwaited(lock)) {
            want(lock);
        }
    }

    /** A node of the queue changes only once. */
    public void nodeRead(String node, Optional<String> value) {
        if (value.filter(QueueStore.WAITING::equals).isPresent()) {
            want(node);
        } else {
            leave(node);
        }
    }

    private void want(String key) {
        boolean joins;
        synchronized (this) {
            joins = !byKey.containsKey(key);
            if (joins && !hasRoom()) {
                return;
            }
            Subscription subscription = byKey.computeIfAbsent(key, absent -> new Subscription());
            subscription.wanted = true;
            subscription.readNanos = time.nanoTime();
            sweepLater();
        }
        if (joins) {
            channels.subscribe(key);
        }
    }

    public void subscribed(String key) {
        if (moves(key, State.JOINING, State.JOINED)) {
            watcher.changed(key);
        }
    }

    /** @param own whether this process made the change, of which it needs no report */
    public void message(String key, boolean own) {
        if (!own && takeWanted(key)) {
            watcher.changed(key);
        } else if (!own || !watcher.isAwaited(key)) {
            leave(key);
        }
    }

    /** Also comes unasked, when the key's slot has moved. */
    public void unsubscribed(String key) {
        Subscription ended;
        synchronized (this) {
            ended = byKey.remove(key);
        }
        if (ended != null && ended.wanted) {
            watcher.changed(key);
        }
    }

    /** Reports nothing, because the next read might fail to subscribe in the same way. */
    public synchronized void failed(String key) {
        byKey.remove(key);
    }

    private synchronized boolean takeWanted(String key) {
        Subscription subscription = byKey.get(key);
        if (subscription == null || !subscription.wanted) {
            return false;
        }
        subscription.wanted = false;
        return true;
    }

    private void leave(String key) {
        if (moves(key, State.JOINED, State.LEAVING)) {
            channels.unsubscribe(key);
        }
    }

    private synchronized boolean moves(String key, State from, State to) {
        Subscription subscription = byKey.get(key);
        if (subscription == null || subscription.state != from) {
            return false;
        }
        subscription.state = to;
        return true;
    }

    private void sweepLater() {
        if (!sweeping && !byKey.isEmpty()) {
            sweeping = true;
            sweep.replace(time.schedule(this::sweep, QueueStore.RENEWAL));
        }
    }

    /** Ends what waiters have left behind. A node that is still waited for is read again within its life. */
    private void sweep() {
        List<String> idle;
        synchronized (this) {
            long now = time.nanoTime();
            idle = byKey.entrySet().stream().filter(each -> now - each.getValue().readNanos > QueueStore.LIFE.toNanos())
                    .map(Map.Entry::getKey).toList();
            sweeping = false;
            sweepLater();
        }
        idle.stream().filter(keys.and(watcher::isAwaited).negate()).forEach(this::leave);
    }

    /** The connection is gone, and its subscriptions with it. */
    public void close() {
        boolean wasOpen;
        synchronized (this) {
            wasOpen = open;
            open = false;
            byKey.clear();
            sweep.dispose();
        }
        if (wasOpen) {
            watcher.unwatched(keys);
        }
    }
}
