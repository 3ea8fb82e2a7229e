package io.redislock.reactor.internal.releasing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;

/**
 * Limits how fast a {@link FailoverReleaseReplay} reads keys, which it does after every reconnect. The normal pace is
 * up to 1,600 keys a second, so a pass takes several seconds in a process that releases thousands of keys a second.
 *
 * <p>On a server with a low rate limit, the normal pace would leave no quota for the application. Rate limit errors
 * have no standard text, so this class infers the limit from when unrecognized errors occur. A server that is still
 * starting may return them from the very first read, whereas a rate-limited server answers some reads first. This class
 * therefore watches for a <i>cut-off</i>: successful reads followed by an unrecognized error.
 * <ol>
 *   <li>After one cut-off, it suspects a rate limit.
 *   <li>It considers the limit confirmed after a second cut-off, or if the application's releases are rejected too.
 *   <li>It then allows one key a second, until 15 seconds pass without a cut-off.
 * </ol>
 *
 * <p>The pace drops only once the server rejects commands, so near a rate limit, a reconnect fails calls for about a
 * second. Each failed call is followed by a release, which counts against the limit too. Calls can therefore keep
 * failing for several seconds, unless the usual load is below half of the limit.
 */
final class ReleaseReplayPacer {

    private enum RateLimitCertainty { NONE, SUSPECTED, CONFIRMED }

    static final int KEYS_PER_ROUND = 16;
    private static final Duration ROUND_INTERVAL = Duration.ofMillis(10);
    private static final Duration SLOW_ROUND_INTERVAL = Duration.ofSeconds(1);
    private static final long RATE_LIMIT_MEMORY_NANOS = Duration.ofSeconds(15).toNanos();

    private final TimeSource clock;
    private final ReleaseRetryThrottle throttle;
    @GuardedBy("this")
    private RateLimitCertainty rateLimit = RateLimitCertainty.NONE;
    @GuardedBy("this")
    private long lastCutOffNanos;
    /** Whether a read has succeeded since the pass began or the last cut-off. */
    @GuardedBy("this")
    private boolean anyKeyChecked;
    @GuardedBy("this")
    private long roundStartNanos;
    @GuardedBy("this")
    private boolean roundFailed;
    /** Whether a read of the latest round got an unrecognized error. */
    @GuardedBy("this")
    private boolean unfamiliarError;

    ReleaseReplayPacer(TimeSource clock, ReleaseRetryThrottle throttle) {
        this.clock = clock;
        this.throttle = throttle;
    }

    synchronized boolean isServerRateLimitConfirmed() {
        return rateLimit == RateLimitCertainty.CONFIRMED;
    }

    synchronized void onPassStarted() {
        anyKeyChecked = false;
    }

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

    synchronized void recordFailedKeyRead(Throwable failure) {
        roundFailed = true;
        // The outcome is unknown after an unrecognized error, but also after a timeout, which must not count. A lost
        // connection does not count either, because the read is sent again.
        unfamiliarError |= failure instanceof StoreFailure reply && !reply.isTimeout() && reply.outcomeUnknown();
    }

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
