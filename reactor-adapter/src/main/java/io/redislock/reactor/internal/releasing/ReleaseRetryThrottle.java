package io.redislock.reactor.internal.releasing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Queue;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Slows down the retries of releases that a server has rejected, so that they do not use up its request quota.
 * Renewals and a holder's first attempt to release are never delayed.
 *
 * <p>Quota errors have no standard text, so the engine does not recognize them. The outcome of an attempt that gets one
 * is therefore unknown, and a cleanup release follows in case it has set the key. The server may reject that too, so
 * rejected releases pile up quickly.
 *
 * <p>Releases that got the same error from the same server wait in one {@link RetryQueue}. The cause may be a quota, or
 * just a short outage. A queue finds out which by going through three states, in this order:
 * <ol>
 *   <li>{@code REJECTING}: the cause is unknown. The queue sends five releases a second, until one succeeds.
 *   <li>{@code OPEN}: the queue assumes that the cause was an outage, which is now over. It sends all releases at once,
 *       until one is rejected.
 *   <li>{@code RATE_LIMITED}: the new rejection suggests a quota. The queue sends twenty releases a second while they
 *       succeed.
 * </ol>
 *
 * <p>A busy application can add releases faster than that. So a queue sends one extra retry for every two holders'
 * releases that its server accepts without queueing. These retries cannot flood the server: a low quota allows few
 * acquisitions, and hence few releases.
 *
 * <p>After a large burst, releases can still be queued at shutdown. Closing sends them as fast as the server allows,
 * for up to {@code closeTimeout}.
 */
public final class ReleaseRetryThrottle {

    /**
     * The order in which queued releases are sent, most urgent first. {@code ACQUIRED} and {@code MAYBE_ACQUIRED} are
     * cleanups of a key that no caller holds, and that the engine has or may have acquired. {@link ReleaseSender}
     * explains the precautionary repeat.
     */
    enum Priority { HOLDER, ACQUIRED, MAYBE_ACQUIRED, PRECAUTIONARY_REPEAT }

    interface ThrottledRelease {

        Priority priority();

        boolean shouldGiveUp();

        /**
         * Called on the timer thread. If the command succeeds, the release must call
         * {@link RetryQueue#speedUpAfterSuccess}.
         */
        void sendNowOrGiveUp(RetryQueue retryQueue);
    }

    private enum QueueSendRateMode { REJECTING, OPEN, RATE_LIMITED }

    private record RetryQueueKey(Object server, String error) {
    }

    private static final Duration PAUSE_AFTER_REJECTION = Duration.ofMillis(200);
    private static final Duration PAUSE_AFTER_SUCCESS = Duration.ofMillis(50);
    private static final int HOLDER_RELEASES_PER_TOKEN = 2;
    /**
     * A rejected release is assigned a queue at once, but joins it only after a backoff. If the empty queue were
     * discarded meanwhile, the release would be sent without any limit.
     */
    private static final Duration EMPTY_QUEUE_RETENTION = Duration.ofSeconds(2);
    /**
     * Beyond this limit, all new error texts from a server share one extra queue. Otherwise errors that quote the
     * rejected command would each create a queue.
     */
    private static final int MAX_QUEUES = 16;
    /** Error texts that differ only in numbers, such as counts and addresses, share a queue. */
    private static final Pattern NUMBERS = Pattern.compile("\\d+");

    private final TimeSource clock;
    private final ShutdownPhaseTracker shutdown;
    /** This object's monitor also guards the state of each queue. */
    @GuardedBy("this")
    private final Map<RetryQueueKey, RetryQueue> queues = new LinkedHashMap<>();
    /** Lets a release skip the monitor in the normal case, in which there is no queue. */
    private volatile boolean hasQueues;

    public ReleaseRetryThrottle(TimeSource clock, ShutdownPhaseTracker shutdown) {
        this.clock = clock;
        this.shutdown = shutdown;
    }

    synchronized RetryQueue queueAfterRejection(Object server, String error) {
        RetryQueueKey cause = new RetryQueueKey(server, NUMBERS.matcher(error).replaceAll(""));
        boolean fits = queues.size() < MAX_QUEUES || queues.containsKey(cause);
        RetryQueue retryQueue =
                queues.computeIfAbsent(fits ? cause : new RetryQueueKey(server, ""), this::createQueue);
        retryQueue.slowDownAfterRejection();
        return retryQueue;
    }

    private RetryQueue createQueue(RetryQueueKey cause) {
        RetryQueue retryQueue = new RetryQueue(cause);
        hasQueues = true;
        clock.schedule(retryQueue::onPauseEnded, PAUSE_AFTER_REJECTION);
        return retryQueue;
    }

    boolean hasRecentRejections() {
        return hasQueues;
    }

    synchronized @Nullable RetryQueue findRateLimitedQueue(Object server) {
        return queues.values().stream().filter(retryQueue -> retryQueue.state == QueueSendRateMode.RATE_LIMITED
                && retryQueue.cause.server.equals(server))
                .findFirst().orElse(null);
    }

    void onUnthrottledRelease(Object server) {
        if (hasQueues) {
            synchronized (this) {
                queues.values().stream().filter(retryQueue -> retryQueue.cause.server.equals(server))
                        .forEach(RetryQueue::addCredit);
            }
        }
    }

    final class RetryQueue {

        private final RetryQueueKey cause;
        private final Map<Priority, Queue<ThrottledRelease>> waitingByPriority = new EnumMap<>(Priority.class);
        private QueueSendRateMode state = QueueSendRateMode.REJECTING;
        private Duration pause = PAUSE_AFTER_REJECTION;
        /** Whether the next release may be sent at once, because the queue was empty when it could last send one. */
        private boolean hasSpareToken = true;
        private long unthrottledReleases;
        private long lastUsedNanos;

        private RetryQueue(RetryQueueKey cause) {
            this.cause = cause;
        }

        void enqueue(ThrottledRelease release) {
            synchronized (ReleaseRetryThrottle.this) {
                if (hasSpareToken || state == QueueSendRateMode.OPEN || queues.get(cause) != this) {
                    hasSpareToken = false;
                    dispatchOnTimer(release);
                } else {
                    waitingByPriority.computeIfAbsent(release.priority(), first -> new ArrayDeque<>()).add(release);
                }
            }
        }

        void speedUpAfterSuccess(boolean freedKey) {
            synchronized (ReleaseRetryThrottle.this) {
                pause = PAUSE_AFTER_SUCCESS;
                if (state == QueueSendRateMode.REJECTING) {
                    state = QueueSendRateMode.OPEN;
                    waitingByPriority.values().forEach(queue -> queue.forEach(this::dispatchOnTimer));
                    waitingByPriority.clear();
                // Normally the next release waits, to leave part of the quota for new calls. It goes at once if this
                // one has freed a key, because each such release follows an acquisition, which the quota already
                // limits. It also goes at once when the locks are closed, because there are no new calls.
                } else if (freedKey || shutdown.isClosed()) {
                    dispatchNextRelease();
                }
            }
        }

        private void slowDownAfterRejection() {
            lastUsedNanos = clock.nanoTime();
            pause = PAUSE_AFTER_REJECTION;
            if (state == QueueSendRateMode.OPEN) {
                state = QueueSendRateMode.RATE_LIMITED;
            }
        }

        private void addCredit() {
            if (++unthrottledReleases % HOLDER_RELEASES_PER_TOKEN == 0) {
                dispatchNextRelease();
            }
        }

        private void onPauseEnded() {
            synchronized (ReleaseRetryThrottle.this) {
                waitingByPriority.values().forEach(this::dispatchFutileReleases);
                dispatchNextRelease();
                if (hasSpareToken && (shutdown.isTerminated()
                        || clock.nanoTime() - lastUsedNanos > EMPTY_QUEUE_RETENTION.toNanos())) {
                    queues.remove(cause);
                    hasQueues = !queues.isEmpty();
                } else {
                    boolean mayUseWholeLimit = state == QueueSendRateMode.RATE_LIMITED && shutdown.isClosed();
                    clock.schedule(this::onPauseEnded, mayUseWholeLimit ? PAUSE_AFTER_SUCCESS
                            : pause);
                }
            }
        }

        private void dispatchFutileReleases(Queue<ThrottledRelease> queue) {
            while (!queue.isEmpty() && queue.element().shouldGiveUp()) {
                dispatchOnTimer(queue.remove());
            }
        }

        private void dispatchNextRelease() {
            ThrottledRelease next = waitingByPriority.values().stream().filter(queue -> !queue.isEmpty()).findFirst()
                    .map(Queue::remove).orElse(null);
            hasSpareToken = next == null;
            if (next != null) {
                dispatchOnTimer(next);
            }
        }

        /** Uses the timer so that no command is sent under the monitor. */
        private void dispatchOnTimer(ThrottledRelease release) {
            lastUsedNanos = clock.nanoTime();
            clock.schedule(() -> release.sendNowOrGiveUp(this), Duration.ZERO);
        }
    }
}
