package io.redislock.reactor.internal.queue;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * This process's place in the queue for one lock. After any failure, the node assumes that it is first. That can upset
 * the order, but never breaks mutual exclusion.
 *
 * <p>Redis stores one key for each node, and one tail key:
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
     * The predecessor's key is polled, because Redis reports expiries late. With this interval of 1.25 s, the second
     * poll comes just after a dead process's key has expired, which is 2.4 s after its last renewal.
     */
    private static final Duration REREAD_DELAY = ProcessQueueStore.RENEWAL_PERIOD.multipliedBy(5).dividedBy(4);
    /**
     * How many reads per second may find the predecessor unchanged before this node ignores notifications and only
     * polls. When Redis's tracking table overflows, each read causes a false notification, which would cause another
     * read in a busy loop.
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
    @GuardedBy("this")
    private @Nullable String predecessor;
    @GuardedBy("this")
    private boolean joined;
    /** Whether the node that joined just before this one also belongs to this process. */
    private volatile boolean lastJoinerWasLocal;
    @GuardedBy("this")
    private boolean leftQueue;
    @GuardedBy("this")
    private boolean reading;
    @GuardedBy("this")
    private boolean changedDuringRead;
    @GuardedBy("this")
    private int unchangedReads;
    @GuardedBy("this")
    private int predecessorHops;

    /**
     * Runs {@code onRivalSeen} if the node that joined just before this one belongs to another process, even if this
     * node has left the queue by the time Redis says so.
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

    /** Returns zero if the lock is not a semaphore. */
    public int semaphorePermitLimit() {
        return CrossProcessQueueManager.permitLimitOfNode(id);
    }

    public void joinQueue() {
        // Lettuce may resend the swap of the tail after a reconnect. A second run returns this node's own ID, or that
        // of a node that joined in between. Waiting behind either would be a deadlock, so after a resend this node acts
        // as the first.
        Mono.zipDelayError(store.getAndSet(CrossProcessQueueManager.nodeKey(key, id), WAITING),
                store.getAndSet(CrossProcessQueueManager.tailKey(key), id))
                .map(both -> both.getT2().reply().filter(previousTail -> !both.getT2().resent()))
                .doOnError(queues::backOffFromQueueing)
                .onErrorReturn(Optional.empty())
                .subscribe(previousTail -> onJoined(previousTail.orElse(null)));
    }

    private void onJoined(@Nullable String previousTail) {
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

    /** Called when the predecessor's key may have changed. */
    public void rereadPredecessorUnlessThrottled() {
        synchronized (this) {
            if (unchangedReads >= MAX_IMMEDIATE_READS) {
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
            queues.watchLocalNode(predecessorId, this::readPredecessor);
        }
        if (CrossProcessQueueManager.canOvertake(id, predecessorId)) {
            updatePosition(PASSED);
            return;
        }
        String predecessorKey = CrossProcessQueueManager.nodeKey(key, predecessorId);
        store.readAndWatchNode(predecessorKey).flatMap(result -> {
            updatePosition(result.reply().orElse(PASSED));
            // Write an absent key once, with a short expiry, so that tracking forgets it.
            return result.reply().isPresent() ? Mono.empty() : store.getAndSet(predecessorKey, PASSED);
        }).subscribe(null, this::suspendQueueingAndAssumeFirst);
    }

    private void updatePosition(String nodeValue) {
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

    /** Must be called only once. */
    public void leaveQueue() {
        String predecessorId;
        synchronized (this) {
            leftQueue = true;
            predecessorId = predecessor;
            if (!joined) {
                // Leaving needs the reply to the join, which names the predecessor. The node leaves when it arrives.
                return;
            }
        }
        announceDeparture(predecessorId);
    }

    private void announceDeparture(@Nullable String predecessorId) {
        renewalTimer.dispose();
        rereadTimer.dispose();
        // The node's key is overwritten, not deleted, because the successor would read the absent key, and tracking
        // would remember it.
        Mono.whenDelayError(
                        store.setAndNotify(CrossProcessQueueManager.nodeKey(key, id),
                                predecessorId == null ? PASSED : predecessorId),
                        // If this node is the tail and has a predecessor, newcomers must wait behind that one.
                        // Otherwise, if the previous joiner was local, delete the tail key, or this process would later
                        // mistake it for a sign of rivals. In the remaining case, the key shows contention until it
                        // expires.
                        predecessorId != null || lastJoinerWasLocal
                                ? store.compareAndSet(CrossProcessQueueManager.tailKey(key), id, predecessorId)
                                : Mono.empty())
                .doOnTerminate(() -> queues.onNodeLeft(id, closeBlocker))
                .subscribe(null, queues::backOffFromQueueing);
    }
}
