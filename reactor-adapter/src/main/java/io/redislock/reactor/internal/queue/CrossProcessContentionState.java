package io.redislock.reactor.internal.queue;

import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * What this process knows about its rivals, the other processes that want the same key. Rivals take turns through a
 * queue in Redis. This class answers two questions:
 * <ul>
 * <li>Must this process join that queue before it tries to acquire the key?
 * <li>Is its time slice still running? The time slice is the 20 ms after an acquisition in which this process's callers
 *     may pass the lock among themselves without queueing again.
 * </ul>
 *
 * <pre>
 *   key is busy --> join the queue --> first in the queue: send an attempt --> acquired: leave the queue
 *                         ^                                                          |
 *                         +---- if still contended, when the time slice has ended ---+
 * </pre>
 *
 * <p>The documentation of the package {@code waiting} describes the queue as rule 7 and the time slice as rule 8.
 *
 * <p>{@link CrossProcessQueueManager} keeps this object for a short time after the key's last use. Otherwise a process
 * that takes the lock in a loop would forget its rivals after each release.
 *
 * <p>Only {@link #onRivalSeen} and {@link #onQueueFound} are thread-safe. The monitor of the key's {@code LockEntry}
 * guards the rest.
 */
public final class CrossProcessContentionState {

    /**
     * How long this process remembers that other processes want a key. It may forget them once it has not used the key
     * for this long, or has seen no sign of them for this long.
     *
     * <p>The constant has a second use. A process that takes a lock in a loop, and knows of no other process that wants
     * it, checks at this interval whether other processes have begun to queue for it. If its callers keep the key
     * in use without a break, it checks every 20 ms instead.
     */
    public static final long RETENTION_NANOS = ProcessQueueStore.RENEWAL_PERIOD.toNanos() / 4;
    private static final long TIME_SLICE_NANOS = Duration.ofMillis(20).toNanos();

    private final int keyHash;
    /** Whether other processes are believed to want the lock. */
    private volatile boolean contended;
    private volatile boolean rivalSeenSinceGrant;
    /** The time of the last acquisition that had to compete with another process. */
    private long lastContendedGrantNanos;
    private long lastProbeNanos;
    private boolean timeSliceStarted;
    /**
     * The start of this process's time slice, the short period in which it may acquire the lock again without queueing
     * behind other processes. Once no caller here uses the key, the field instead holds the time at which the key
     * became idle.
     */
    private long sliceStartOrIdleNanos;
    private long roundTripNanos;
    /**
     * Whether the key could take more readers or permits after the last acquisition. If so, a further reader or permit
     * is requested at once, without joining the queue of waiting processes.
     */
    private boolean roomLeft;
    /**
     * Decides when this process waits a moment before it acquires the key again. Without such pauses, a busy process
     * could starve other clients, such as other lock libraries.
     *
     * <p>The schedule is created when one caller in this process releases the key while another is waiting for it. The
     * field is reset to {@code null} when the process stops using the key.
     */
    private @Nullable FairnessPauseSchedule pauseSchedule;

    CrossProcessContentionState(String key, long now) {
        this.keyHash = key.hashCode();
        this.lastProbeNanos = now;
    }

    boolean isRecentFor(String key, long now) {
        return keyHash == key.hashCode() && now - sliceStartOrIdleNanos < RETENTION_NANOS;
    }

    void onKeyIdle(long now) {
        timeSliceStarted = false;
        pauseSchedule = null;
        sliceStartOrIdleNanos = now;
    }

    public boolean isWithinTimeSlice(long now) {
        return timeSliceStarted && now - sliceStartOrIdleNanos < TIME_SLICE_NANOS;
    }

    /**
     * Returns whether this process must queue behind other processes before it tries to acquire the key for one of its
     * callers.
     *
     * @param waitingSinceNanos when that caller began to wait
     */
    public boolean mustQueue(SharingMode wanted, long waitingSinceNanos, long now) {
        // After this process has acquired the key, it may reacquire it for 20 ms without queueing behind other
        // processes. It does so only for its callers that were waiting when the 20 ms began. A newer caller would
        // otherwise overtake processes that have waited longer.
        boolean servedByTimeSlice = isWithinTimeSlice(now) && waitingSinceNanos <= sliceStartOrIdleNanos;
        return contended && !servedByTimeSlice && !hasRoomFor(wanted);
    }

    /**
     * Returns whether it is time to check if other processes are waiting in line for this lock. Normally a "busy"
     * reply reveals that others want the lock, but a process that always gets the lock never sees such a reply.
     */
    public boolean isQueueProbeDue(SharingMode wanted, long now) {
        return !contended && now - lastProbeNanos >= (timeSliceStarted ? TIME_SLICE_NANOS : RETENTION_NANOS)
                && !hasRoomFor(wanted);
    }

    private boolean hasRoomFor(SharingMode wanted) {
        return roomLeft && wanted.isShared();
    }

    /**
     * Returns the time until which this process does not try to acquire the key. The pause gives a chance to clients
     * that do not join this library's queue of waiting processes, such as other lock libraries. The time is in the past
     * when there is no pause.
     */
    public long fairnessPauseEndNanos() {
        return pauseSchedule == null ? 0 : pauseSchedule.intervalStartNanos;
    }

    public void onQueueProbeSent(long now) {
        lastProbeNanos = now;
    }

    public void onQueueFound() {
        contended = true;
    }

    public void onRivalSeen() {
        rivalSeenSinceGrant = true;
        contended = true;
    }

    public void onHeldByOtherProcess() {
        roomLeft = false;
        timeSliceStarted = false;
        onRivalSeen();
        if (pauseSchedule != null) {
            pauseSchedule.shortenIntervalIfPausing();
        }
    }

    /**
     * Records that this process has acquired the lock, and normally starts a time slice. A time slice is a short period
     * in which this process may acquire the lock again without queueing behind other processes.
     *
     * @param queued whether this process had joined the queue of processes that wait for the lock
     * @param attemptNanos when this process began the attempt that acquired the lock
     */
    public void recordAcquisitionAndStartTimeSlice(boolean queued, long attemptNanos, boolean withRoomLeft, long now) {
        if (rivalSeenSinceGrant) {
            lastContendedGrantNanos = now;
        } else if (queued && now - lastContendedGrantNanos > RETENTION_NANOS) {
            // Stop queueing for the key, because RETENTION_NANOS has passed without a sign of another process. A
            // shorter silence would prove nothing, because a process with high latency needs a while to rejoin the
            // queue.
            contended = false;
        }
        if (pauseSchedule != null) {
            pauseSchedule.onAcquired(now, !timeSliceStarted);
        }
        // Start a new time slice (20 ms without queueing) only if this process has queued for the lock, or had no slice
        // running when it tried to acquire the lock. If every acquisition restarted the slice, a busy process could
        // keep the lock far longer than 20 ms while other processes wait.
        if (queued || !isWithinTimeSlice(attemptNanos)) {
            sliceStartOrIdleNanos = now;
        }
        timeSliceStarted = true;
        rivalSeenSinceGrant = false;
        roomLeft = withRoomLeft;
        roundTripNanos = now - attemptNanos;
    }

    /**
     * Records that this process has released the key while another of its callers wants it. From time to time, this
     * makes the process pause before it acquires the key again, so that other clients get a chance.
     */
    public void startFairnessPauseIfDue(boolean hasQueue, long now) {
        if (pauseSchedule == null) {
            pauseSchedule = new FairnessPauseSchedule(now, hasQueue);
        } else if (timeSliceStarted && !roomLeft) {
            pauseSchedule.pauseAcquiringIfDue(now, hasQueue, roundTripNanos);
        }
    }

    /**
     * Decides when this process pauses briefly and leaves a key free, instead of passing the lock to its next caller.
     *
     * <p>Processes normally take turns through a queue in Redis. But some clients do not join that queue, such as other
     * lock libraries and older versions of this library. The queue can also be unavailable, for example when an ACL
     * denies its commands. In both cases, a busy process that never paused could keep the key to itself.
     *
     * <p>If no other client takes the key during a pause, the time until the next pause doubles, up to a limit. See
     * rule 9 in the documentation of the package {@code waiting}.
     */
    private static final class FairnessPauseSchedule {

        private static final long MAX_INTERVAL_WITHOUT_QUEUE_NANOS = 8 * TIME_SLICE_NANOS;
        private static final long MAX_INTERVAL_NANOS = ProcessQueueStore.RENEWAL_PERIOD.toNanos();
        /**
         * Extra time for competitors with a slow connection to acquire the key while this process pauses to give them a
         * chance. The pause normally lasts one Redis round trip plus this time.
         *
         * <p>The pause should end while a competitor still holds the key. Otherwise this process finds the key free,
         * wrongly concludes that it has no competitors, and pauses less often. A competitor's turn lasts
         * {@code TIME_SLICE_NANOS}, so keep this value well below that: under half of it.
         */
        private static final long LATENCY_ALLOWANCE_NANOS = TIME_SLICE_NANOS * 2 / 5;

        private long intervalNanos;
        /**
         * This process sometimes pauses before acquiring the key again, to give other processes a chance. The next
         * pause is timed from this instant, which is usually the end of the last pause.
         */
        private long intervalStartNanos;
        private boolean pausing;

        /**
         * Creates the schedule by which this process occasionally leaves a key free for other clients. The time until
         * the first such pause counts from {@code nowNanos}.
         */
        FairnessPauseSchedule(long nowNanos, boolean hasQueue) {
            this.intervalStartNanos = nowNanos;
            this.intervalNanos = hasQueue ? MAX_INTERVAL_NANOS : TIME_SLICE_NANOS;
        }

        /**
         * Starts a short pause in which this process does not reacquire the key that it has just released. Other Redis
         * clients then have time to notice the release and acquire the key. Does nothing if the previous pause was too
         * recent.
         */
        void pauseAcquiringIfDue(long nowNanos, boolean hasQueue, long roundTripNanos) {
            if (nowNanos - intervalStartNanos >= Math.min(intervalNanos, hasQueue ? MAX_INTERVAL_NANOS
                    : MAX_INTERVAL_WITHOUT_QUEUE_NANOS)) {
                pausing = true;
                intervalStartNanos = nowNanos + Math.min(RETENTION_NANOS, LATENCY_ALLOWANCE_NANOS + roundTripNanos);
                intervalNanos = Math.min(MAX_INTERVAL_NANOS, 2 * intervalNanos);
            }
        }

        void shortenIntervalIfPausing() {
            if (pausing) {
                intervalNanos = TIME_SLICE_NANOS;
            }
        }

        /**
         * Records that this process has acquired the lock.
         *
         * @param afterOtherProcess whether another process was seen holding the lock between the previous acquisition
         *     and the present one
         */
        void onAcquired(long nowNanos, boolean afterOtherProcess) {
            if (afterOtherProcess) {
                intervalStartNanos = nowNanos;
            }
            pausing &= nowNanos < intervalStartNanos;
        }
    }
}
