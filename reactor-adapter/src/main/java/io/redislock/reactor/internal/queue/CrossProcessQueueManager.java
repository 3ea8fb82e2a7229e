package io.redislock.reactor.internal.queue;

import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;
import reactor.core.Exceptions;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Creates this process's nodes, and holds what is common to all queues: the names of their keys, the limit on nodes,
 * the backoff after a queue command has failed, and the {@link CrossProcessContentionState} of recently used locks.
 */
public final class CrossProcessQueueManager {

    /**
     * The lock's key comes before this text, so that ACL patterns for it cover the queue too. The random-looking part
     * prevents collisions with application keys.
     */
    private static final String KEY_INFIX = ":redislock-queue-7f3a9c51e2d84b60:";
    /**
     * The nodes need a limit because their commands bypass the limit on commands in flight. Callers still wait for any
     * further lock, but without a fair order among processes.
     */
    private static final int MAX_NODES = 1024;
    /**
     * Precedes the rank at the end of a node's ID, as in {@code <id>/5}. Older versions of the library omit the rank.
     * They can use the same queue, because they never parse IDs.
     */
    private static final char RANK_SEPARATOR = '/';
    private static final int MAX_RECENT_KEYS = 1024;

    final TimeSource time;
    private final LockStore store;
    private final ShutdownPhaseTracker shutdown;
    private final FailedFeatureRetryBackoff failureBackoff;
    private final String processIdPrefix;
    private final AtomicBoolean denialLogged = new AtomicBoolean();
    private final AtomicLong nodeSequence = new AtomicLong();
    /** The ID of each node of this process, with what to run once it has left its queue. */
    private final Map<String, Runnable> activeNodes = new ConcurrentHashMap<>();
    private final AtomicReferenceArray<@Nullable CrossProcessContentionState> recentContention =
            new AtomicReferenceArray<>(MAX_RECENT_KEYS);

    public CrossProcessQueueManager(LockStore store, ShutdownPhaseTracker shutdown, TimeSource time) {
        this.store = store;
        this.shutdown = shutdown;
        this.failureBackoff = new FailedFeatureRetryBackoff(time, ProcessQueueStore.KEY_LIFETIME);
        this.time = time;
        this.processIdPrefix = Long.toHexString(time.random().nextLong()) + '-';
    }

    static String tailKey(String key) {
        return nodeKey(key, "tail");
    }

    static String nodeKey(String key, String id) {
        return key + KEY_INFIX + id;
    }

    /** Returns {@code null} if the argument is not the key of a queue. */
    public static @Nullable String lockKeyOf(String queueKey) {
        int end = queueKey.lastIndexOf(KEY_INFIX);
        return end < 0 ? null : queueKey.substring(0, end);
    }

    static int permitLimitOfNode(String id) {
        try {
            int separatorIndex = id.lastIndexOf(RANK_SEPARATOR);
            return separatorIndex < 0 ? 0 : Integer.parseInt(id, separatorIndex + 1, id.length(), 10);
        } catch (NumberFormatException foreign) {
            return 0;
        }
    }

    /**
     * If both nodes wait for a semaphore, the higher rank may overtake: while 3 permits are taken, a limit of 5 leaves
     * room, but a limit of 3 does not.
     */
    static boolean canOvertake(String id, String predecessorId) {
        return permitLimitOfNode(predecessorId) > 0 && permitLimitOfNode(id) > permitLimitOfNode(predecessorId);
    }

    public boolean isQueueAvailable(String key) {
        return findQueueStoreIfAvailable(key) != null;
    }

    private @Nullable ProcessQueueStore findQueueStoreIfAvailable(String key) {
        ProcessQueueStore queue = failureBackoff.isPaused() || activeNodes.size() >= MAX_NODES ? null
                : store.queue(key);
        if (queue == null || !failureBackoff.hasLastTryFailed()) {
            return queue;
        }
        // Use no queue until a test command succeeds. Start the next backoff first, so that other callers do not send
        // tests too.
        failureBackoff.onFailure();
        // The test always uses the same key for this lock, because ACL LOG merges repeated denials only for one key,
        // and would otherwise be flooded. The timer sends it, because the calling thread may hold a monitor.
        time.schedule(() -> queue.renewIfExists(tailKey(key))
                .subscribe(exists -> failureBackoff.onSuccess(), this::onTestFailed), Duration.ZERO);
        return null;
    }

    /** The pause grows only while an ACL denies the queue. After an outage, a long one would let processes starve. */
    private void onTestFailed(Throwable failure) {
        if (findDenial(failure) == null) {
            failureBackoff.restartFirstPause();
        }
        backOffFromQueueing(failure);
    }

    /**
     * Creates a node that has not joined the queue yet, or returns {@code null} if no queue is available. Shutdown
     * waits until the node has left the queue.
     *
     * @param rank the permit limit of the waiter's semaphore, or zero for other locks
     * @param onChange called when the node's state has changed
     */
    public @Nullable ProcessQueueNode newNode(String key, int rank, ContextView context,
            CrossProcessContentionState contention, Runnable onChange) {
        ProcessQueueStore queue = findQueueStoreIfAvailable(key);
        if (queue == null) {
            return null;
        }
        String id = processIdPrefix + nodeSequence.incrementAndGet() + RANK_SEPARATOR + rank;
        activeNodes.put(id, () -> { });
        return new ProcessQueueNode(this, queue.withContext(context), key, id, contention::onRivalSeen, onChange,
                shutdown.delayClose());
    }

    /**
     * Tracking does not report this process's own writes, and its next node may join before the previous one has left.
     * Does nothing if the node has left already, or belongs to another process.
     */
    void watchLocalNode(String id, Runnable onLeft) {
        activeNodes.replace(id, onLeft);
    }

    void onNodeLeft(String id, ShutdownPhaseTracker.PendingOperation pending) {
        Runnable onLeft = activeNodes.remove(id);
        if (onLeft != null) {
            onLeft.run();
        }
        pending.markDone();
    }

    public void probeForQueue(String key, ContextView context, CrossProcessContentionState contention) {
        ProcessQueueStore queue = findQueueStoreIfAvailable(key);
        if (queue != null) {
            queue.withContext(context).renewIfExists(tailKey(key)).filter(exists -> exists)
                    .subscribe(exists -> contention.onQueueFound(), this::backOffFromQueueing);
        }
    }

    boolean isNodeOfOtherProcess(String id) {
        return !id.startsWith(processIdPrefix);
    }

    void backOffFromQueueing(Throwable failure) {
        failureBackoff.onFailure();
        Throwable denial = findDenial(failure);
        if (denial != null && denialLogged.compareAndSet(false, true)) {
            LOG.warn("Waiting for locks is not fair across processes, because Redis denies a command of their queue: "
                    + "{}. Grant the documented commands, on a key pattern that ends in *", denial.getMessage());
        } else {
            LOG.debug("Processes wait for locks without a queue for now: {}", failure.getMessage());
        }
    }

    /** A node sends some commands in pairs, whose failures arrive combined. */
    private static @Nullable Throwable findDenial(Throwable failure) {
        return Exceptions.unwrapMultiple(failure).stream().map(Throwable::getCause)
                .filter(Unavailable.Denied.class::isInstance).findFirst().orElse(null);
    }

    /**
     * Reuses a recent state from {@link #saveContentionState}, or creates a new one. Keys with equal hash codes may get
     * each other's state. That is harmless, because the state affects only the order in which processes get the lock.
     */
    public CrossProcessContentionState takeContentionState(String key, long nowNanos) {
        CrossProcessContentionState saved =
                recentContention.getAndSet(Math.floorMod(key.hashCode(), MAX_RECENT_KEYS), null);
        return saved != null && saved.isRecentFor(key, nowNanos) ? saved
                : new CrossProcessContentionState(key, nowNanos);
    }

    public void saveContentionState(String key, CrossProcessContentionState contention, long nowNanos) {
        contention.onKeyIdle(nowNanos);
        recentContention.set(Math.floorMod(key.hashCode(), MAX_RECENT_KEYS), contention);
    }
}
