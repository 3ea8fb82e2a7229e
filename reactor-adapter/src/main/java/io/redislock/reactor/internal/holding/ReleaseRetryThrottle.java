package io.redislock.reactor.internal.holding;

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
 * Slows down the retries of lock releases that a server has rejected, so that they do not use up the server's request
 * quota.
 *
 * <p>A server that is over its quota rejects commands with an error. Such errors have no standard text, so the library
 * does not recognize them. When an acquisition gets an unrecognized error, the library cannot tell whether the command
 * has set the key. So it sends a <i>cleanup release</i>, which deletes the key if it was set. The server may reject
 * that release too, so rejected releases pile up quickly.
 *
 * <p>Releases that got the same error from the same server wait in one {@link RetryQueue}. An application's release of
 * a lock that it held goes ahead of the cleanup releases.
 *
 * <p>The cause of the error may be a quota, or just a short outage of the server. A queue finds out which by going
 * through three states, in this order:
 * <ol>
 *   <li>{@code REJECTING}: the cause is unknown. The queue sends five releases a second, until one succeeds.
 *   <li>{@code OPEN}: the queue assumes that the cause was an outage, which is now over. It sends all releases at once,
 *       until one is rejected.
 *   <li>{@code RATE_LIMITED}: the new rejection suggests a quota. The queue sends twenty releases a second while they
 *       succeed.
 * </ol>
 *
 * <p>A busy application can add more than twenty releases a second to a queue, so the queue needs a way to keep up.
 * It therefore counts the application's releases that the server accepts directly, without queueing. For every two of
 * them, the queue sends one extra retry. These extra retries cannot flood the server: a low quota allows few
 * acquisitions, hence few releases, and hence few extra retries.
 */
final class ReleaseRetryThrottle {

    /**
     * The order in which queued releases are sent, most urgent first.
     * <ol>
     * <li>{@code HOLDER}: a holder releases its lock.
     * <li>{@code ACQUIRED}: the library frees a key that it has acquired, but that no caller holds.
     * <li>{@code MAYBE_ACQUIRED}: the same, but the library does not know whether it has acquired the key.
     * <li>{@code PRECAUTIONARY_REPEAT}: the library repeats a release that Redis has confirmed, in case a delayed
     *     acquire command has taken the key again.
     * </ol>
     */
    enum Priority { HOLDER, ACQUIRED, MAYBE_ACQUIRED, PRECAUTIONARY_REPEAT }

    /** A release that waits in a {@link RetryQueue} for permission to be sent. */
    interface ThrottledRelease {

        Priority priority();

        /**
         * Returns whether the release is no longer worth sending, because its key has expired or the
         * {@code ReactiveRedisLocks} has finished closing.
         */
        boolean shouldGiveUp();

        /**
         * Sends this release to Redis, unless that is no longer worthwhile. Called on the timer thread when the
         * release's wait in {@code retryQueue} is over. Implementations must call
         * {@link RetryQueue#speedUpAfterSuccess} if the command succeeds.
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
     * How long a retry queue is kept after its last use, even though it is empty.
     *
     * <p>When Redis rejects a release, the release is assigned a queue at once, but joins that queue only after a
     * backoff delay. If the queue were discarded during the delay, the release would be sent without any rate limit.
     */
    private static final Duration EMPTY_QUEUE_RETENTION = Duration.ofSeconds(2);
    /**
     * Limits the number of queues in which rejected releases wait for a retry. Normally there is one queue for each
     * server and error text. Once this many exist, all new error texts from a server share one extra queue. Otherwise
     * errors that quote the rejected command, and so are all different, would each create a queue.
     */
    private static final int MAX_QUEUES = 16;
    /**
     * Matches the numbers in an error text, such as counts and addresses. Rejected releases are grouped by error text
     * for their retries, and texts that differ only in numbers belong in one group.
     */
    private static final Pattern NUMBERS = Pattern.compile("\\d+");

    private final TimeSource clock;
    private final ShutdownPhaseTracker shutdown;
    /** The queue for each server and error text. The map and the queues are guarded by this object's monitor. */
    private final Map<RetryQueueKey, RetryQueue> queues = new LinkedHashMap<>();
    /**
     * Whether any queue of rejected releases exists. Normally none does, and this flag lets a release find that out
     * without taking the monitor.
     */
    private volatile boolean hasQueues;

    ReleaseRetryThrottle(TimeSource clock, ShutdownPhaseTracker shutdown) {
        this.clock = clock;
        this.shutdown = shutdown;
    }

    /** Records that a server has rejected a release, and returns the queue in which the retry must wait. */
    synchronized RetryQueue assignRetryQueueAfterRejection(Object server, String error) {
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
        clock.schedule(retryQueue::dispatchNextAndRescheduleOrRetire, PAUSE_AFTER_REJECTION);
        return retryQueue;
    }

    boolean hasRecentRejections() {
        return hasQueues;
    }

    /**
     * Returns one of this server's retry queues that sends slowly because the server seems to have a request quota, or
     * {@code null} if there is none.
     */
    synchronized @Nullable RetryQueue findRateLimitedQueue(Object server) {
        return queues.values().stream().filter(retryQueue -> retryQueue.state == QueueSendRateMode.RATE_LIMITED
                && retryQueue.cause.server.equals(server))
                .findFirst().orElse(null);
    }

    /**
     * Counts a successful release by a lock holder on this server, which lets the library retry rejected releases
     * sooner.
     *
     * <p>A server that is over its request quota rejects releases. This process queues them, in one queue for each
     * error text, and retries them slowly. A busy application could fill the queues faster than they empty. So each
     * queue sends one extra retry for every two releases that succeed without being queued.
     */
    void creditQueuesForUnthrottledRelease(Object server) {
        if (hasQueues) {
            synchronized (this) {
                queues.values().stream().filter(retryQueue -> retryQueue.cause.server.equals(server))
                        .forEach(RetryQueue::addCreditAndDispatchIfEarned);
            }
        }
    }

    /** The queue of the releases that one server has rejected with the same error. */
    final class RetryQueue {

        private final RetryQueueKey cause;
        private final Map<Priority, Queue<ThrottledRelease>> waitingByPriority = new EnumMap<>(Priority.class);
        private QueueSendRateMode state = QueueSendRateMode.REJECTING;
        private Duration pause = PAUSE_AFTER_REJECTION;
        /**
         * Whether the next release that joins this queue may be sent at once. It is set when the rate limit allows a
         * release to be sent, but the queue is empty.
         */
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
                // A queued release has succeeded. Normally the next one waits, to leave part of the server's request
                // quota for new lock calls. Send it at once in two cases:
                // - This release found its key still locked, and freed it. Each such release needs an earlier
                //   successful acquisition, so the quota already limits how often this case occurs.
                // - The ReactiveRedisLocks is closed, so there are no new lock calls to leave quota for.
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

        /**
         * Speeds up the retries in this queue, which holds releases that a server has rejected, for example because of
         * a quota.
         *
         * <p>This method is called whenever that server accepts a lock holder's release that was not queued. Every
         * second call retries one queued release immediately. With only its slow, timed retries, the queue would keep
         * growing in a busy application.
         */
        private void addCreditAndDispatchIfEarned() {
            if (++unthrottledReleases % HOLDER_RELEASES_PER_TOKEN == 0) {
                dispatchNextRelease();
            }
        }

        private void dispatchNextAndRescheduleOrRetire() {
            synchronized (ReleaseRetryThrottle.this) {
                waitingByPriority.values().forEach(this::dequeueAndDispatchFutileReleases);
                dispatchNextRelease();
                if (hasSpareToken && (shutdown.isTerminated()
                        || clock.nanoTime() - lastUsedNanos > EMPTY_QUEUE_RETENTION.toNanos())) {
                    queues.remove(cause);
                    hasQueues = !queues.isEmpty();
                } else {
                    boolean mayUseWholeLimit = state == QueueSendRateMode.RATE_LIMITED && shutdown.isClosed();
                    clock.schedule(this::dispatchNextAndRescheduleOrRetire, mayUseWholeLimit ? PAUSE_AFTER_SUCCESS
                            : pause);
                }
            }
        }

        private void dequeueAndDispatchFutileReleases(Queue<ThrottledRelease> queue) {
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

        /**
         * Permits a release to be sent. The release runs on the timer, so that no command is sent under the monitor.
         */
        private void dispatchOnTimer(ThrottledRelease release) {
            lastUsedNanos = clock.nanoTime();
            clock.schedule(() -> release.sendNowOrGiveUp(this), Duration.ZERO);
        }
    }
}
