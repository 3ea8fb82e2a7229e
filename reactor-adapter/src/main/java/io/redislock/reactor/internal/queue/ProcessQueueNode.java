package io.redislock.reactor.internal.queue;

import io.redislock.reactor.internal.holding.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * The place of this process in the queue of processes that wait for one lock. Each process watches only the process
 * directly ahead of it, as in a CLH queue.
 *
 * <p>The queue only decides which process tries to acquire the lock next. After any failure, this process assumes that
 * it is first in the queue. That can upset the order, but never breaks mutual exclusion.
 *
 * <p>Each place in the queue is called a node. Redis stores one key for each node, and one tail key:
 * <pre>
 *   tail key              holds the ID of the node that joined last
 *   node key: "waiting"   the process waits, and keeps renewing the key
 *   node key: "passed"    the process was first, and has the lock or has given up: the one behind it is now first
 *   node key: an ID       the process gave up before its turn: the one behind it waits for the node with that ID
 *   node key is absent    the process is dead: the one behind it is now first
 * </pre>
 *
 * <p>Commands and callbacks run outside this object's monitor.
 */
public final class ProcessQueueNode {

    public enum State { JOINING, BEHIND, FIRST }

    private static final String WAITING = ProcessQueueStore.WAITING;
    private static final String PASSED = "passed";
    /**
     * How often to check that the process ahead in the queue is still alive. A live process renews its Redis key every
     * second, and the key expires 2.4 seconds after the last renewal. Redis reports expiries late, so this process
     * polls the key.
     *
     * <p>The interval is 1.25 seconds, so that the second poll, at 2.5 seconds, comes just after a dead process's key
     * has expired.
     */
    private static final Duration REREAD_DELAY = ProcessQueueStore.RENEWAL_PERIOD.multipliedBy(5).dividedBy(4);
    /**
     * Limits how many times per second a change notification makes this process read the key of the process ahead in
     * the queue. Beyond the limit, this process polls instead.
     *
     * <p>The limit prevents a busy loop. When Redis's client tracking table overflows, each read causes a false
     * notification, which causes another read.
     */
    private static final int MAX_IMMEDIATE_READS = 10;
    private static final Duration POLL_INTERVAL = ProcessQueueStore.RENEWAL_PERIOD.dividedBy(MAX_IMMEDIATE_READS);
    private static final int MAX_PREDECESSOR_HOPS = 256;

    private final CrossProcessQueueManager queues;
    private final ProcessQueueStore store;
    private final String key;
    private final String id;
    private final Runnable onRivalSeen;
    private final Runnable onChange;
    private final ShutdownPhaseTracker.PendingOperation closeBlocker;
    private final Disposable.Swap renewalTimer = Disposables.swap();
    private final Disposable.Swap rereadTimer = Disposables.swap();

    private volatile State state = State.JOINING;
    private @Nullable String predecessor;
    private boolean joined;
    /** Whether the node that joined the queue just before this node also belongs to this process. */
    private volatile boolean lastJoinerWasLocal;
    private boolean leftQueue;
    private boolean reading;
    private boolean changedDuringRead;
    private int unchangedReads;
    private int predecessorHops;

    /**
     * Creates a node, which is this process's place in the queue of processes that wait for a lock.
     *
     * @param onRivalSeen called if Redis replies that the last node to join before this one belongs to another process.
     *     It is called even if this node has left the queue before that reply arrives.
     * @param onChange called when this node's {@link State} has changed
     */
    ProcessQueueNode(CrossProcessQueueManager queues, ProcessQueueStore store, String key, String id,
            Runnable onRivalSeen, Runnable onChange, ShutdownPhaseTracker.PendingOperation closeBlocker) {
        this.closeBlocker = closeBlocker;
        this.onRivalSeen = onRivalSeen;
        this.queues = queues;
        this.store = store;
        this.key = key;
        this.id = id;
        this.onChange = onChange;
    }

    public State state() {
        return state;
    }

    /**
     * Returns the maximum number of permits of the semaphore that this process is queuing for, or zero if the lock is
     * not a semaphore.
     */
    public int semaphorePermitLimit() {
        return CrossProcessQueueManager.permitLimitOfNode(id);
    }

    public void joinQueue() {
        // Join the queue of waiting processes. The tail key holds the ID of the queue's last entry. Write this entry's
        // ID there; Redis returns the previous ID, which is the entry to wait behind.
        // After a reconnect, Lettuce may resend the write, so Redis may run it twice. The second run returns this
        // entry's own ID, or the ID of an entry that joined in between. Waiting behind either would be a deadlock. So
        // after a resend, ignore the returned ID and act as the first in the queue.
        Mono.zipDelayError(store.getAndSet(CrossProcessQueueManager.nodeKey(key, id), WAITING),
                store.getAndSet(CrossProcessQueueManager.tailKey(key), id))
                .map(both -> both.getT2().reply().filter(previousTail -> !both.getT2().resent()))
                .doOnError(queues::backOffFromQueueing)
                .onErrorReturn(Optional.empty())
                .subscribe(previousTail -> startRenewingAndWatchPredecessor(previousTail.orElse(null)));
    }

    private void startRenewingAndWatchPredecessor(@Nullable String previousTail) {
        lastJoinerWasLocal = previousTail != null && !queues.isNodeOfOtherProcess(previousTail);
        if (previousTail != null && !lastJoinerWasLocal) {
            onRivalSeen.run();
        }
        boolean alreadyLeft;
        synchronized (this) {
            joined = true;
            predecessor = previousTail;
            alreadyLeft = leftQueue;
        }
        if (alreadyLeft) {
            announceDeparture(previousTail);
            return;
        }
        renewalTimer.update(queues.time.schedule(this::renewNodeAndTail, ProcessQueueStore.RENEWAL_PERIOD));
        if (previousTail == null) {
            transitionTo(State.FIRST);
        } else {
            readPredecessor();
        }
    }

    private void renewNodeAndTail() {
        synchronized (this) {
            unchangedReads = 0;
        }
        renewalTimer.update(queues.time.schedule(this::renewNodeAndTail, ProcessQueueStore.RENEWAL_PERIOD));
        Mono.whenDelayError(store.renewIfExists(CrossProcessQueueManager.nodeKey(key, id)),
                store.renewIfExists(CrossProcessQueueManager.tailKey(key)))
                .subscribe(null, this::suspendQueueingAndAssumeFirst);
    }

    /**
     * Checks again whether the predecessor (the process ahead of this one in the queue for the lock) is still waiting.
     * Called when the Redis key that holds the predecessor's state may have changed. Does nothing if too many recent
     * checks found no change.
     */
    public void rereadPredecessorUnlessThrottled() {
        synchronized (this) {
            if (unchangedReads >= MAX_IMMEDIATE_READS) {
                // This process watches the Redis key of the process ahead of it in the queue, and normally reads that
                // key after each change notification. Many recent reads have found no change, so the notifications are
                // probably false. Another read could trigger another false notification, in a busy loop. So skip this
                // read; a timer still polls the key.
                return;
            }
        }
        readPredecessor();
    }

    private void readPredecessor() {
        String predecessorId;
        synchronized (this) {
            predecessorId = predecessor;
            changedDuringRead = reading;
            if (predecessorId == null || reading || leftQueue) {
                return;
            }
            reading = true;
        }
        if (CrossProcessQueueManager.canOvertakeWithHigherPermitLimit(id, predecessorId)) {
            updatePositionFromPredecessorValue(PASSED);
            return;
        }
        String predecessorKey = CrossProcessQueueManager.nodeKey(key, predecessorId);
        store.readAndWatchNode(predecessorKey).flatMap(result -> {
            updatePositionFromPredecessorValue(result.reply().orElse(PASSED));
            // If the key is absent, write it once with a short expiry, to avoid a memory leak in Redis. Client tracking
            // remembers each key that was read until the key changes, and this key would never change again.
            return result.reply().isPresent() ? Mono.empty() : store.getAndSet(predecessorKey, PASSED);
        }).subscribe(null, this::suspendQueueingAndAssumeFirst);
    }

    private void updatePositionFromPredecessorValue(String nodeValue) {
        boolean predecessorWaits = nodeValue.equals(WAITING);
        boolean first;
        boolean readAgain;
        synchronized (this) {
            reading = false;
            predecessorHops = predecessorWaits ? 0 : predecessorHops + 1;
            first = predecessor == null || nodeValue.equals(PASSED) || nodeValue.equals(id)
                    || predecessorHops > MAX_PREDECESSOR_HOPS;
            readAgain = !predecessorWaits || changedDuringRead && unchangedReads < MAX_IMMEDIATE_READS;
            if (predecessorWaits) {
                unchangedReads++;
                rereadTimer.update(queues.time.schedule(this::readPredecessor, unchangedReads < MAX_IMMEDIATE_READS
                        ? REREAD_DELAY : POLL_INTERVAL));
            } else {
                predecessor = first ? null : nodeValue;
            }
        }
        if (first || predecessorWaits) {
            transitionTo(first ? State.FIRST : State.BEHIND);
        }
        if (readAgain) {
            readPredecessor();
        }
    }

    private void suspendQueueingAndAssumeFirst(Throwable failure) {
        queues.backOffFromQueueing(failure);
        transitionTo(State.FIRST);
    }

    private void transitionTo(State next) {
        synchronized (this) {
            if (leftQueue || state == next || state == State.FIRST) {
                return;
            }
            state = next;
            if (next == State.FIRST) {
                predecessor = null;
            }
        }
        onChange.run();
    }

    /**
     * Takes this process out of the queue of processes that wait for the lock, so that the process behind it moves up.
     * Must be called only once.
     */
    public void leaveQueue() {
        String predecessorId;
        synchronized (this) {
            leftQueue = true;
            predecessorId = predecessor;
            if (!joined) {
                // Redis has not yet replied to the command that joins the queue. Leaving needs that reply, because it
                // names the process ahead of this one. So startRenewingAndWatchPredecessor finishes leaving when the
                // reply arrives.
                return;
            }
        }
        announceDeparture(predecessorId);
    }

    private void announceDeparture(@Nullable String predecessorId) {
        renewalTimer.dispose();
        rereadTimer.dispose();
        // This process is leaving the queue, and tells the next process by overwriting its own Redis key. Deleting the
        // key could leak memory in Redis. The next process would be notified, and would read the deleted key. Client
        // tracking would then remember that key until its next change, which would never come.
        Mono.whenDelayError(
                        store.setAndNotify(CrossProcessQueueManager.nodeKey(key, id),
                                predecessorId == null ? PASSED : predecessorId),
                        // The tail key holds the ID of the queue's last entry. If the departing entry is the last one,
                        // the first matching case applies:
                        // - Another entry still waits ahead. Store that entry's ID, so that newcomers wait behind it.
                        // - The previous entry to join also came from this process, so there is no sign of a
                        //   competitor. Delete the tail key, or this process would later mistake it for such a sign.
                        // - Otherwise leave the tail key to expire. Until then, it shows that processes compete for the
                        //   lock.
                        predecessorId != null || lastJoinerWasLocal
                                ? store.compareAndSet(CrossProcessQueueManager.tailKey(key), id, predecessorId)
                                : Mono.empty())
                .doOnTerminate(() -> queues.onNodeLeft(closeBlocker))
                .subscribe(null, queues::backOffFromQueueing);
    }
}
