package io.redislock.reactor.internal.queue;

import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * What this process knows about its rivals for one key. It decides whether the process must join the queue (rule 7),
 * whether its time slice is still running (rule 8), and when it pauses (rule 9).
 *
 * <pre>
 *   key is busy --> join the queue --> first in the queue: send an attempt --> acquired: leave the queue
 *                         ^                                                          |
 *                         +---- if still contended, when the time slice has ended ---+
 * </pre>
 *
 * <p>{@link CrossProcessQueueManager} keeps this object for a short time after the key's last use. Otherwise a process
 * that takes the lock in a loop would forget its rivals after each release.
 *
 * <p>The monitor of the key's {@code LockEntry} guards all methods but {@link #onRivalSeen} and {@link #onQueueFound},
 * which are thread-safe.
 */
public final class CrossProcessContentionState {

    /**
     * This process may forget its rivals once it has not used the key for this long, or has seen no sign of them for
     * this long. The constant is also the interval between probes for a process that takes the lock in a loop, unless
     * its callers keep the key in use without a break.
     */
    public static final long RETENTION_NANOS = ProcessQueueStore.RENEWAL_PERIOD.toNanos() / 4;
    private static final long TIME_SLICE_NANOS = Duration.ofMillis(20).toNanos();

    private final int keyHash;
    private volatile boolean contended;
    private volatile boolean rivalSeenSinceGrant;
    private long lastContendedGrantNanos;
    private long lastProbeNanos;
    private boolean timeSliceStarted;
    /**
     * The start of the time slice or, once this process no longer uses the key, the time at which the key became idle.
     */
    private long sliceStartOrIdleNanos;
    private long roundTripNanos;
    /** Whether the key could take more readers or permits after the last acquisition. */
    private boolean roomLeft;
    /**
     * Created when this process releases the key while it has another waiter, and dropped when the key becomes idle.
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

    public boolean mustQueue(SharingMode wanted, long waitingSinceNanos, long now) {
        // A time slice serves only the callers that were waiting when it began. A newer one would overtake processes
        // that have waited longer.
        boolean servedByTimeSlice = isWithinTimeSlice(now) && waitingSinceNanos <= sliceStartOrIdleNanos;
        return contended && !servedByTimeSlice && !hasRoomFor(wanted);
    }

    public boolean isQueueProbeDue(SharingMode wanted, long now) {
        return !contended && now - lastProbeNanos >= (timeSliceStarted ? TIME_SLICE_NANOS : RETENTION_NANOS)
                && !hasRoomFor(wanted);
    }

    private boolean hasRoomFor(SharingMode wanted) {
        return roomLeft && wanted.isShared();
    }

    /** Returns a time in the past if there is no pause. */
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

    /** Records an acquisition by the attempt that began at {@code attemptNanos}, and normally starts a time slice. */
    public void recordAcquisition(boolean queued, long attemptNanos, boolean withRoomLeft, long now) {
        if (rivalSeenSinceGrant) {
            lastContendedGrantNanos = now;
        } else if (queued && now - lastContendedGrantNanos > RETENTION_NANOS) {
            // A shorter silence would prove nothing, because a rival with high latency needs a while to rejoin.
            contended = false;
        }
        if (pauseSchedule != null) {
            pauseSchedule.onAcquired(now, !timeSliceStarted);
        }
        // If every acquisition restarted the time slice, a busy process could keep the lock while its rivals wait.
        if (queued || !isWithinTimeSlice(attemptNanos)) {
            sliceStartOrIdleNanos = now;
        }
        timeSliceStarted = true;
        rivalSeenSinceGrant = false;
        roomLeft = withRoomLeft;
        roundTripNanos = now - attemptNanos;
    }

    /** Called when this process has released the key while it has another waiter. */
    public void startFairnessPauseIfDue(boolean hasQueue, long now) {
        if (pauseSchedule == null) {
            pauseSchedule = new FairnessPauseSchedule(now, hasQueue);
        } else if (timeSliceStarted && !roomLeft) {
            pauseSchedule.pauseAcquiringIfDue(now, hasQueue, roundTripNanos);
        }
    }

    /**
     * Decides when this process leaves the key free for a moment (rule 9). Some clients do not queue, such as other
     * lock libraries and older versions of this one. The queue can also be unavailable, for example when an ACL denies
     * its commands. In both cases, a busy process that never paused could keep the key to itself.
     *
     * <p>If no other client takes the key during a pause, the time until the next pause doubles, up to a limit.
     */
    private static final class FairnessPauseSchedule {

        private static final long MAX_INTERVAL_WITHOUT_QUEUE_NANOS = 8 * TIME_SLICE_NANOS;
        private static final long MAX_INTERVAL_NANOS = ProcessQueueStore.RENEWAL_PERIOD.toNanos();
        /**
         * A pause normally lasts one round trip plus this allowance for rivals with a slow connection.
         *
         * <p>The pause should end while a rival still holds the key. Otherwise this process finds the key free, wrongly
         * concludes that it has no rivals, and pauses less often. So keep this value under half of a rival's time
         * slice.
         */
        private static final long LATENCY_ALLOWANCE_NANOS = TIME_SLICE_NANOS * 2 / 5;

        private long intervalNanos;
        /** The next pause is timed from this instant, which is usually the end of the last pause. */
        private long intervalStartNanos;
        private boolean pausing;

        FairnessPauseSchedule(long nowNanos, boolean hasQueue) {
            this.intervalStartNanos = nowNanos;
            this.intervalNanos = hasQueue ? MAX_INTERVAL_NANOS : TIME_SLICE_NANOS;
        }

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

        void onAcquired(long nowNanos, boolean afterOtherProcess) {
            if (afterOtherProcess) {
                intervalStartNanos = nowNanos;
            }
            pausing &= nowNanos < intervalStartNanos;
        }
    }
}
