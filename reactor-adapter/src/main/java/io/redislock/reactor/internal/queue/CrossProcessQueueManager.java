package io.redislock.reactor.internal.queue;

import io.redislock.reactor.internal.holding.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/**
 * Lets this process wait in line with other processes for a lock. Each lock can have such a queue in Redis. For each
 * queue that this process joins, this class creates a {@link ProcessQueueNode}, which is the process's place in that
 * queue.
 *
 * <p>This class also holds what is common to all locks: how the queues' Redis keys are named, the limit on how many
 * queues this process may be in, and the backoff after a queue command has failed. It also remembers the
 * {@link CrossProcessContentionState} of recently used locks.
 */
public final class CrossProcessQueueManager {

    /**
     * The middle part of the Redis keys that store the queue of processes waiting for a lock. Such a key is the lock's
     * key, then this text, then the ID of a place in the queue (or "tail"). The lock's key comes first, so that ACL
     * patterns for it cover the queue too. The random-looking part prevents collisions with application keys.
     */
    private static final String KEY_INFIX = ":redislock-queue-7f3a9c51e2d84b60:";
    /**
     * The maximum number of locks for which this process has a place (a node) in a queue of waiting processes. A limit
     * is needed because the commands that maintain a node bypass the limit on commands in flight. For any further lock,
     * callers still wait, but without a fair order among processes.
     */
    private static final int MAX_NODES = 1024;
    /**
     * Precedes the number at the end of a queue entry's ID, as in {@code <id>/5}. The number is the permit limit of the
     * semaphore that the queued process waits for, or zero for other locks.
     *
     * <p>Older versions of the library omit the number. They can use the same queue, because they never parse IDs.
     */
    private static final char RANK_SEPARATOR = '/';
    private static final int MAX_RECENT_KEYS = 1024;
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.internal.queue.ProcessQueues");

    final TimeSource time;
    private final LockStore store;
    private final ShutdownPhaseTracker shutdown;
    private final FailedFeatureRetryBackoff failureBackoff;
    private final String processIdPrefix;
    private final AtomicLong nodeSequence = new AtomicLong();
    private final AtomicInteger activeNodeCount = new AtomicInteger();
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

    /** Returns the key of the lock that a queue key belongs to, or {@code null} if the argument is no queue key. */
    public static @Nullable String lockKeyOf(String queueKey) {
        int end = queueKey.lastIndexOf(KEY_INFIX);
        return end < 0 ? null : queueKey.substring(0, end);
    }

    /**
     * Returns the permit limit (the total number of permits) of the semaphore that a queued process waits for. The
     * limit is the number at the end of the ID of that process's queue entry. Returns zero if the ID has no such
     * number.
     */
    static int permitLimitOfNode(String id) {
        try {
            int separatorIndex = id.lastIndexOf(RANK_SEPARATOR);
            return separatorIndex < 0 ? 0 : Integer.parseInt(id, separatorIndex + 1, id.length(), 10);
        } catch (NumberFormatException foreign) {
            return 0;
        }
    }

    /**
     * Returns whether a process may overtake its predecessor, the process ahead of it in the queue for a lock. It may
     * if both wait for a semaphore and its own limit on permits is higher. For example, while 3 permits are taken, a
     * process with a limit of 5 can acquire one, but a process with a limit of 3 cannot.
     */
    static boolean canOvertakeWithHigherPermitLimit(String id, String predecessorId) {
        return permitLimitOfNode(predecessorId) > 0 && permitLimitOfNode(id) > permitLimitOfNode(predecessorId);
    }

    public boolean isQueueAvailable(String key) {
        return findQueueStoreIfAvailable(key) != null;
    }

    private @Nullable ProcessQueueStore findQueueStoreIfAvailable(String key) {
        ProcessQueueStore queue = failureBackoff.isPaused() || activeNodeCount.get() >= MAX_NODES ? null
                : store.queue(key);
        if (queue == null || !failureBackoff.hasLastTryFailed()) {
            return queue;
        }
        // The last queue command failed, so use no queue until a test command succeeds. Start the next backoff pause
        // before sending the test, so that other callers do not send tests too.
        failureBackoff.onFailure();
        // Test whether Redis accepts queue commands again, by renewing the expiry of one of the queue's keys. Always
        // use the same key for this lock, because Redis's ACL LOG merges repeated denials for one key into one entry.
        // With a different key each time, denied tests would flood that log.
        // Send the test from the timer thread: the calling thread may hold a Java monitor, and no command should be
        // sent under a monitor.
        time.schedule(() -> queue.renewIfExists(tailKey(key))
                .subscribe(exists -> failureBackoff.onSuccess(), this::backOffFromQueueing), Duration.ZERO);
        return null;
    }

    /**
     * Creates this process's entry (a node) for the queue of processes that wait for the key, without joining the queue
     * yet. Returns {@code null} if no queue is available. Shutdown waits until the node has left the queue.
     *
     * @param rank the permit limit of the caller's semaphore, or zero for other locks. A node may overtake one with a
     *     lower limit: while 3 permits are taken, a caller with limit 5 can get one, but a caller with limit 3 cannot.
     * @param context the Reactor context for the node's commands
     * @param onChange called when the node's state has changed
     */
    public @Nullable ProcessQueueNode newNode(String key, int rank, ContextView context,
            CrossProcessContentionState contention, Runnable onChange) {
        ProcessQueueStore queue = findQueueStoreIfAvailable(key);
        if (queue == null) {
            return null;
        }
        activeNodeCount.incrementAndGet();
        String id = processIdPrefix + nodeSequence.incrementAndGet() + RANK_SEPARATOR + rank;
        return new ProcessQueueNode(this, queue.withContext(context), key, id, contention::onRivalSeen, onChange,
                shutdown.delayClose());
    }

    void onNodeLeft(ShutdownPhaseTracker.PendingOperation pending) {
        activeNodeCount.decrementAndGet();
        pending.markDone();
    }

    /**
     * Checks whether processes are queueing for the key, and if so records that in {@code contention}. A queue exists
     * if its tail key exists (the Redis key that names the last entry of the queue).
     *
     * <p>The check tries to renew the tail key's expiry, which succeeds only if that key exists. A plain read would
     * leak memory on the server: Redis's client tracking remembers a key that was read until the key changes, and an
     * absent key may never change.
     */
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
        LOG.debug("Processes wait for locks without a queue for now: {}", failure.getMessage());
    }

    /**
     * Returns what this process knows about other processes that want the key. Reuses the state from
     * {@link #saveContentionState} if it is recent, and otherwise creates a new one. Keys with equal hash codes may get
     * each other's state. That is harmless, because the state affects only the order in which processes get the lock.
     */
    public CrossProcessContentionState takeContentionState(String key, long nowNanos) {
        CrossProcessContentionState saved =
                recentContention.getAndSet(Math.floorMod(key.hashCode(), MAX_RECENT_KEYS), null);
        return saved != null && saved.isRecentFor(key, nowNanos) ? saved
                : new CrossProcessContentionState(key, nowNanos);
    }

    /** Keeps the state of a key that this process no longer holds or wants, in case the key is soon used again. */
    public void saveContentionState(String key, CrossProcessContentionState contention, long nowNanos) {
        contention.onKeyIdle(nowNanos);
        recentContention.set(Math.floorMod(key.hashCode(), MAX_RECENT_KEYS), contention);
    }
}
