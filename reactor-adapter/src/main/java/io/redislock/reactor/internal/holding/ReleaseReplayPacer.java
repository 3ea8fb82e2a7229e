package io.redislock.reactor.internal.holding;

import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;

/**
 * Limits how fast a {@link FailoverReleaseReplay} reads keys. That class rereads recently released lock keys, in case a
 * failover has undone their release. It does so after every reconnect, because a failover can look like an ordinary
 * reconnect. The normal pace is sixteen keys every 10 ms, with a pause of one second after a failure.
 *
 * <p>On a server with a low rate limit, that pace would leave no quota for the application, so the reads must slow
 * down. Rate limit errors have no standard text, so this class has to infer the limit from when unrecognized errors
 * occur. A server that is still starting may return such errors from the very first read. A rate-limited server answers
 * some reads first, and returns errors only when the quota is used up.
 *
 * <p>This class therefore watches for a <i>cut-off</i>: successful reads followed by an unrecognized error.
 * <ol>
 *   <li>After one cut-off, it suspects a rate limit.
 *   <li>It considers the limit confirmed after a second cut-off, or if the application's releases are rejected too.
 *   <li>It then allows one key a second, until 15 seconds pass without a cut-off.
 * </ol>
 */
final class ReleaseReplayPacer {

    private enum RateLimitCertainty { NONE, SUSPECTED, CONFIRMED }

    static final int KEYS_PER_ROUND = 16;
    private static final Duration ROUND_INTERVAL = Duration.ofMillis(10);
    private static final Duration SLOW_ROUND_INTERVAL = Duration.ofSeconds(1);
    private static final long RATE_LIMIT_MEMORY_NANOS = Duration.ofSeconds(15).toNanos();

    private final TimeSource clock;
    private final ReleaseRetryThrottle throttle;
    /** How certain it is that the server has a rate limit. Guarded by this object's monitor. */
    private RateLimitCertainty rateLimit = RateLimitCertainty.NONE;
    /**
     * When the server last showed a sign of a rate limit: it answered some reads, and then replied with an unrecognized
     * error. Guarded by this object's monitor.
     */
    private long lastCutOffNanos;
    /**
     * Whether a read has succeeded since the last reconnect or the last sign that the server limits its request rate.
     * Guarded by this object's monitor.
     *
     * <p>A rate-limited server answers some reads, and then returns errors. A server that is still starting returns
     * errors from the very first read. This flag lets the class tell the two cases apart.
     */
    private boolean anyKeyChecked;
    /**
     * When the latest batch of reads began. The reads check whether a failover has undone recent releases. Guarded by
     * this object's monitor.
     */
    private long roundStartNanos;
    /**
     * Whether a read failed in the latest batch of reads of recently released keys. Guarded by this object's monitor.
     */
    private boolean roundFailed;
    /**
     * Whether a read in the latest batch of released keys failed with an unrecognized error, which may mean that the
     * server has a rate limit. A lost connection can count as such an error too. Guarded by this object's monitor.
     */
    private boolean unfamiliarError;

    ReleaseReplayPacer(TimeSource clock, ReleaseRetryThrottle throttle) {
        this.clock = clock;
        this.throttle = throttle;
    }

    synchronized boolean isServerRateLimitConfirmed() {
        return rateLimit == RateLimitCertainty.CONFIRMED;
    }

    synchronized void forgetEarlierSuccessfulReads() {
        anyKeyChecked = false;
    }

    /**
     * Records the start of a round, and returns how many keys the round may read. A round is one batch of reads that
     * check whether a failover has undone recent releases.
     */
    synchronized int beginRoundAndGetKeyLimit() {
        roundStartNanos = clock.nanoTime();
        if (roundStartNanos - lastCutOffNanos > RATE_LIMIT_MEMORY_NANOS) {
            rateLimit = RateLimitCertainty.NONE;
        } else if (rateLimit == RateLimitCertainty.SUSPECTED && unfamiliarError && throttle.hasRecentRejections()) {
            rateLimit = RateLimitCertainty.CONFIRMED;
        }
        roundFailed = false;
        unfamiliarError = false;
        return rateLimit == RateLimitCertainty.CONFIRMED ? 1 : KEYS_PER_ROUND;
    }

    synchronized void recordSuccessfulKeyCheck() {
        anyKeyChecked = true;
    }

    /**
     * Records an error or timeout while the library was checking whether a failover has undone a release. The library
     * then waits one second before it checks more keys.
     */
    synchronized void recordFailedKeyRead(Throwable failure) {
        roundFailed = true;
        // An error reply that the library does not recognize may mean that the server has a rate limit. Detect such a
        // reply through outcomeUnknown(), which is true for unrecognized errors. Exclude timeouts, because
        // outcomeUnknown() can be true for them too. A lost connection can also pass this test.
        unfamiliarError |= failure instanceof StoreFailure reply && !reply.isTimeout() && reply.outcomeUnknown();
    }

    /**
     * Records that one round (a small group of reads of recently released keys) has ended, and returns how long to wait
     * before the next. The delay is longer if a read has failed or the server is known to have a rate limit.
     */
    synchronized Duration endRoundAndGetDelay() {
        long now = clock.nanoTime();
        if (anyKeyChecked && unfamiliarError) {
            anyKeyChecked = false;
            lastCutOffNanos = now;
            rateLimit = rateLimit == RateLimitCertainty.NONE ? RateLimitCertainty.SUSPECTED
                    : RateLimitCertainty.CONFIRMED;
        }
        if (roundFailed || rateLimit == RateLimitCertainty.CONFIRMED) {
            return SLOW_ROUND_INTERVAL;
        }
        return Duration.ofNanos(Math.max(0, roundStartNanos + ROUND_INTERVAL.toNanos() - now));
    }
}
