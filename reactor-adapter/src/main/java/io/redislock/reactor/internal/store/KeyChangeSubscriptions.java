package io.redislock.reactor.internal.store;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.time.TimeSource;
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
 * The Pub/Sub subscriptions of one connection, which substitute for tracking. Each key has its own channel, to which
 * this process subscribes when it finds the key busy.
 *
 * <p>Only the process at the head of the queue needs to hear of each release, and it reacts to a message with an
 * attempt. A process further back makes no attempt, so messages to it are wasted. A process therefore unsubscribes when
 * it receives two messages from other processes without having found the key busy in between.
 *
 * <pre>
 *   key is busy --> SUBSCRIBING --confirmed--> SUBSCRIBED --no longer needed--> UNSUBSCRIBING --confirmed--> removed
 * </pre>
 *
 * <p>{@code SUBSCRIBE} and {@code UNSUBSCRIBE} are sent outside this object's monitor, so they could overtake each
 * other. To prevent that, a key's next command is sent only after Redis has confirmed the previous one.
 */
public final class KeyChangeSubscriptions {

    /**
     * The outcome of each command must be reported to {@link #onSubscribed}, {@link #onUnsubscribed}
     * or {@link #forgetFailedSubscription}.
     */
    public interface ChannelCommands {

        void subscribe(String key);

        void unsubscribe(String key);
    }

    /** Waiters for any further key have to poll. */
    static final int MAX_SUBSCRIPTIONS = 4096;

    private enum State { SUBSCRIBING, SUBSCRIBED, UNSUBSCRIBING }

    private static final class ChannelState {

        private State state = State.SUBSCRIBING;
        /**
         * Whether this process still wants the next message. It is set when this process reads the key and has to go on
         * waiting, and cleared when a message reports another process's change.
         */
        private boolean busySinceLastMessage;
        private long lastReadNanos;
    }

    private final ChannelCommands channels;
    private final KeyWatcher watcher;
    private final Predicate<String> isKeyOnServer;
    private final TimeSource time;
    @GuardedBy("this")
    private final Map<String, ChannelState> byKey = new HashMap<>();
    private final Disposable.Swap sweepTimer = Disposables.swap();
    @GuardedBy("this")
    private boolean sweepScheduled;
    private volatile boolean open;

    public KeyChangeSubscriptions(ChannelCommands channels, KeyWatcher watcher, Predicate<String> isKeyOnServer,
            TimeSource time) {
        this.channels = channels;
        this.watcher = watcher;
        this.isKeyOnServer = isKeyOnServer;
        this.time = time;
    }

    /**
     * Call this once the connection works. Existing waiters have no subscription yet, so they are told that their key
     * may have changed. They then make an attempt, and subscribe if the key is still busy.
     */
    public void startAcceptingSubscriptions() {
        synchronized (this) {
            open = !sweepTimer.isDisposed();
        }
        watcher.mayHaveChanged(isKeyOnServer.and(watcher::isAwaited));
    }

    public boolean isOpen() {
        return open;
    }

    public synchronized boolean hasCapacity() {
        return open && byKey.size() < MAX_SUBSCRIPTIONS;
    }

    public synchronized boolean isEmpty() {
        return byKey.isEmpty();
    }

    /** Returns a test of whether any command that is unconfirmed now is still unconfirmed later. */
    public synchronized BooleanSupplier createStillUnconfirmedCheck() {
        Map<ChannelState, State> before = new IdentityHashMap<>();
        byKey.values().stream().filter(each -> each.state != State.SUBSCRIBED)
                .forEach(each -> before.put(each, each.state));
        return () -> {
            synchronized (this) {
                return byKey.values().stream().anyMatch(each -> before.get(each) == each.state);
            }
        };
    }

    /**
     * Call this only after the waiter has been told that the key is busy. A call that tries only once has given up by
     * then, and so causes no needless subscription.
     */
    public void subscribeIfAwaited(String lock) {
        if (watcher.isAwaited(lock)) {
            subscribeOrRefresh(lock);
        }
    }

    /**
     * Follows another process's node in the queue, given the value just read from it. That process publishes when it
     * leaves the queue, so no further message will come once it has stopped waiting.
     */
    public void onQueueNodeRead(String node, Optional<String> value) {
        if (value.filter(ProcessQueueStore.WAITING::equals).isPresent()) {
            subscribeOrRefresh(node);
        } else {
            unsubscribeIfSubscribed(node);
        }
    }

    private void subscribeOrRefresh(String key) {
        boolean isNew;
        synchronized (this) {
            isNew = !byKey.containsKey(key);
            if (isNew && !hasCapacity()) {
                return;
            }
            ChannelState subscription = byKey.computeIfAbsent(key, absent -> new ChannelState());
            subscription.busySinceLastMessage = true;
            subscription.lastReadNanos = time.nanoTime();
            scheduleSweep();
        }
        if (isNew) {
            channels.subscribe(key);
        }
    }

    public void onSubscribed(String key) {
        // A message may have been missed before Redis confirmed the subscription.
        if (tryTransition(key, State.SUBSCRIBING, State.SUBSCRIBED)) {
            watcher.changed(key);
        }
    }

    /**
     * Handles a message. Another process's change is reported if the key was found busy since the last such message,
     * and otherwise ends the subscription. This process's own change is never reported, and ends the subscription
     * unless the key still has a waiter.
     */
    public void reportChangeOrUnsubscribe(String key, boolean isOwnChange) {
        if (!isOwnChange && tryClearBusySinceMessage(key)) {
            watcher.changed(key);
        } else if (!isOwnChange || !watcher.isAwaited(key)) {
            unsubscribeIfSubscribed(key);
        }
    }

    /** The server also ends a subscription unasked, when the key's Cluster slot has moved. */
    public void onUnsubscribed(String key) {
        ChannelState ended;
        synchronized (this) {
            ended = byKey.remove(key);
        }
        // A message may have been missed while the subscription was ending.
        if (ended != null && ended.busySinceLastMessage) {
            watcher.changed(key);
        }
    }

    /**
     * The key is deliberately not reported as changed. This process would read it and subscribe again at once, which
     * might fail in the same way.
     */
    public synchronized void forgetFailedSubscription(String key) {
        byKey.remove(key);
    }

    private synchronized boolean tryClearBusySinceMessage(String key) {
        ChannelState subscription = byKey.get(key);
        if (subscription == null || !subscription.busySinceLastMessage) {
            return false;
        }
        subscription.busySinceLastMessage = false;
        return true;
    }

    private void unsubscribeIfSubscribed(String key) {
        if (tryTransition(key, State.SUBSCRIBED, State.UNSUBSCRIBING)) {
            channels.unsubscribe(key);
        }
    }

    private synchronized boolean tryTransition(String key, State from, State to) {
        ChannelState subscription = byKey.get(key);
        if (subscription == null || subscription.state != from) {
            return false;
        }
        subscription.state = to;
        return true;
    }

    @GuardedBy("this")
    private void scheduleSweep() {
        if (!sweepScheduled && !byKey.isEmpty()) {
            sweepScheduled = true;
            sweepTimer.replace(time.schedule(this::unsubscribeIdleKeys, ProcessQueueStore.RENEWAL_PERIOD));
        }
    }

    /**
     * A key without waiters stays subscribed if it was read within {@link ProcessQueueStore#KEY_LIFETIME}. That covers
     * the node of the preceding process in the queue, which this process reads regularly.
     */
    private void unsubscribeIdleKeys() {
        List<String> idle;
        synchronized (this) {
            long now = time.nanoTime();
            idle = byKey.entrySet().stream()
                    .filter(each -> now - each.getValue().lastReadNanos > ProcessQueueStore.KEY_LIFETIME.toNanos())
                    .map(Map.Entry::getKey).toList();
            sweepScheduled = false;
            scheduleSweep();
        }
        idle.stream().filter(isKeyOnServer.and(watcher::isAwaited).negate()).forEach(this::unsubscribeIfSubscribed);
    }

    /**
     * Forgets all subscriptions, and tells the watcher to expect no more notifications for this server's keys. Closing
     * is final: the disposed timer doubles as the flag that keeps {@link #startAcceptingSubscriptions} from reopening.
     */
    public void close() {
        boolean wasOpen;
        synchronized (this) {
            wasOpen = open;
            open = false;
            byKey.clear();
            sweepTimer.dispose();
        }
        if (wasOpen) {
            watcher.unwatched(isKeyOnServer);
        }
    }
}
