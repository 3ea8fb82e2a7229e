package io.redislock.reactor.internal.store;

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
 * Tells this process through Pub/Sub when a Redis key changes, as a substitute for client tracking. Each key has its
 * own channel. This process subscribes when it finds the key busy, for example when it tries to acquire a lock that is
 * held. Each instance manages the subscriptions of one connection.
 *
 * <p>Processes that wait for the same lock form a queue, and only the first in line needs to hear of each release. That
 * process reacts to a message by trying to acquire the lock. A process further back makes no attempt, so messages to it
 * are wasted. A process therefore unsubscribes when it receives two messages without having found the key busy in
 * between.
 *
 * <p>A subscription goes through these states:
 * <pre>
 *   key is busy --> SUBSCRIBING --confirmed--> SUBSCRIBED --no longer needed--> UNSUBSCRIBING --confirmed--> removed
 * </pre>
 *
 * <p>{@code SUBSCRIBE} and {@code UNSUBSCRIBE} are sent outside this object's monitor, so they could overtake each
 * other. To prevent that, a key's next command is sent only after Redis has confirmed the previous command.
 */
public final class KeyChangeSubscriptions {

    /**
     * Sends the commands that subscribe to a key's channel and unsubscribe from it. The outcome of each command must be
     * reported to {@link #markSubscribedAndReportChange}, {@link #onUnsubscribed} or {@link #forgetFailedSubscription}.
     */
    public interface ChannelCommands {

        void subscribe(String key);

        void unsubscribe(String key);
    }

    /** The maximum number of subscribed keys on one connection. Waiters for any further key have to poll. */
    static final int MAX_SUBSCRIPTIONS = 4096;

    private enum State { SUBSCRIBING, SUBSCRIBED, UNSUBSCRIBING }

    private static final class ChannelState {

        private State state = State.SUBSCRIBING;
        /**
         * Whether this process still wants the next Pub/Sub message about the key. Set when this process checks the key
         * and has to go on waiting. Cleared when a message reports another process's change.
         */
        private boolean busySinceLastMessage;
        private long lastReadNanos;
    }

    private final ChannelCommands channels;
    private final KeyWatcher watcher;
    private final Predicate<String> isKeyOnServer;
    private final TimeSource time;
    private final Map<String, ChannelState> byKey = new HashMap<>();
    private final Disposable.Swap sweepTimer = Disposables.swap();
    private boolean sweepScheduled;
    private volatile boolean open;

    /** @param isKeyOnServer tests whether a key belongs to the server that this connection leads to */
    public KeyChangeSubscriptions(ChannelCommands channels, KeyWatcher watcher, Predicate<String> isKeyOnServer,
            TimeSource time) {
        this.channels = channels;
        this.watcher = watcher;
        this.isKeyOnServer = isKeyOnServer;
        this.time = time;
    }

    /**
     * Starts to accept subscriptions. Call this once the connection works. Callers that already wait for a key on this
     * server have no subscription yet, so they are told that their key may have changed. They then try to acquire the
     * key again, and subscribe if it is still busy.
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

    /** Returns whether the connection is open and has room for another subscription. */
    public synchronized boolean hasCapacity() {
        return open && byKey.size() < MAX_SUBSCRIPTIONS;
    }

    public synchronized boolean isEmpty() {
        return byKey.isEmpty();
    }

    /**
     * Records which subscribe and unsubscribe commands are unconfirmed now. Returns a test of whether any of those
     * commands is still unconfirmed at a later time.
     */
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
     * Subscribes to the channel of a lock that was found busy, if a caller is waiting for it. Call this only after the
     * caller has been told that the lock is busy. A caller that tries only once has given up by then, and so causes no
     * needless subscription.
     */
    public void subscribeIfAwaited(String lock) {
        if (watcher.isAwaited(lock)) {
            subscribeOrRefresh(lock);
        }
    }

    /**
     * Starts or stops listening for another process to leave the queue for a lock. A process that leaves announces this
     * on a Pub/Sub channel of its own.
     * <ul>
     * <li>If that process is still waiting, this method subscribes to the channel.
     * <li>If that process has already left, this method unsubscribes, because no further message will come.
     * </ul>
     *
     * @param node the Redis key in which the other process records whether it is waiting
     * @param value the value just read from that key
     */
    public void subscribeOrUnsubscribeQueueNode(String node, Optional<String> value) {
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

    public void markSubscribedAndReportChange(String key) {
        // Report the key as changed, because a message may have been missed before Redis confirmed the subscription.
        if (tryTransition(key, State.SUBSCRIBING, State.SUBSCRIBED)) {
            watcher.changed(key);
        }
    }

    /**
     * Handles a Pub/Sub message that says that a key has changed.
     * <ul>
     * <li>If another process made the change, this method normally wakes the callers that wait for the key. It
     *     unsubscribes instead if this process has stopped trying to acquire the key.
     * <li>If this process made the change, this method wakes no callers. It unsubscribes unless a caller is still
     *     waiting for the key.
     * </ul>
     *
     * @param isOwnChange whether this process made the change
     */
    public void reportChangeOrUnsubscribe(String key, boolean isOwnChange) {
        // A process that is trying to acquire a key checks it after each Pub/Sub message about another process's
        // change. If it has to go on waiting, it marks the key as busy again. If that mark is missing when the next
        // message arrives, the process has stopped trying, and needs no more messages.
        if (!isOwnChange && tryClearBusySinceMessage(key)) {
            watcher.changed(key);
        } else if (!isOwnChange || !watcher.isAwaited(key)) {
            unsubscribeIfSubscribed(key);
        }
    }

    /**
     * Handles the server's confirmation that a subscription has ended. The server also sends this without a request,
     * when the key's Cluster slot has moved.
     */
    public void onUnsubscribed(String key) {
        ChannelState ended;
        synchronized (this) {
            ended = byKey.remove(key);
        }
        // A message may have been missed while the subscription was ending. So report the key as changed if this
        // process was still waiting for a change.
        if (ended != null && ended.busySinceLastMessage) {
            watcher.changed(key);
        }
    }

    /**
     * Forgets the subscription to a key's Pub/Sub channel after its subscribe or unsubscribe command has failed. The
     * key is deliberately not reported as changed. That would make this process read the key again at once and
     * subscribe again, which might fail in the same way.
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

    private void scheduleSweep() {
        if (!sweepScheduled && !byKey.isEmpty()) {
            sweepScheduled = true;
            sweepTimer.replace(time.schedule(this::unsubscribeIdleKeys, ProcessQueueStore.RENEWAL_PERIOD));
        }
    }

    /**
     * Ends the Pub/Sub subscriptions that this process no longer needs. A subscription to the changes of a key is kept
     * in two cases:
     * <ul>
     * <li>A caller is waiting to acquire the key.
     * <li>This process has read the key within {@link ProcessQueueStore#KEY_LIFETIME}. This case covers a process that
     *     is queued for a lock: it watches the key of the preceding process, and reads that key regularly.
     * </ul>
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
     * Forgets all subscriptions because the connection has ended. Tells the {@code KeyWatcher} to expect no more
     * notifications about this server's keys.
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
