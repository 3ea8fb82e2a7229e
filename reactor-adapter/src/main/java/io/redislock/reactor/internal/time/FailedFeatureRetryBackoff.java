package io.redislock.reactor.internal.time;

import java.time.Duration;
import reactor.util.retry.Retry;

/**
 * Decides when to retry an optional feature that has failed, such as tracking, so that no failure disables it for good.
 * The pause doubles with each failure, up to a maximum, and a success resets it.
 *
 * <p>Either pass {@link #asRetrySpec} to {@code retryWhen}, or check {@link #isPaused} before each use of the feature.
 */
public final class FailedFeatureRetryBackoff {

    private static final Duration DEFAULT_FIRST_PAUSE = Duration.ofMillis(100);
    /** This is below a minute, within which Redis merges equal denials, so that retries do not fill {@code ACL LOG}. */
    private static final Duration DEFAULT_MAX_PAUSE = Duration.ofSeconds(30);

    private final TimeSource time;
    private final long firstPauseNanos;
    private final long maxPauseNanos;

    /** The length of the latest pause before jitter, or zero if nothing has failed since the last success. */
    private volatile long pauseNanos;
    private volatile long pauseEndNanos;

    public FailedFeatureRetryBackoff(TimeSource time) {
        this(time, DEFAULT_FIRST_PAUSE);
    }

    public FailedFeatureRetryBackoff(TimeSource time, Duration firstPause) {
        this(time, firstPause, DEFAULT_MAX_PAUSE);
    }

    public FailedFeatureRetryBackoff(TimeSource time, Duration firstPause, Duration maxPause) {
        this.time = time;
        this.firstPauseNanos = firstPause.toNanos();
        this.maxPauseNanos = maxPause.toNanos();
        this.pauseEndNanos = time.nanoTime();
    }

    public boolean isPaused() {
        return pauseEndNanos - time.nanoTime() > 0;
    }

    /**
     * Returns the time until the pause ends. A failure during a pause does not extend it, because commands that were in
     * flight together fail for the same cause.
     */
    public synchronized Duration onFailure() {
        long now = time.nanoTime();
        if (pauseEndNanos - now <= 0) {
            pauseNanos = Math.min(maxPauseNanos, Math.max(firstPauseNanos, 2 * pauseNanos));
            // The jitter keeps processes that have failed together from retrying together. The first pause has none.
            pauseEndNanos = now + Math.max(firstPauseNanos, pauseNanos - time.random().nextLong(pauseNanos / 4 + 1));
        }
        return Duration.ofNanos(pauseEndNanos - now);
    }

    public synchronized void restartFirstPause() {
        pauseNanos = firstPauseNanos;
        pauseEndNanos = time.nanoTime() + firstPauseNanos;
    }

    public boolean hasLastTryFailed() {
        return pauseNanos != 0;
    }

    public synchronized void onSuccess() {
        pauseNanos = 0;
        pauseEndNanos = time.nanoTime();
    }

    /** Resubscribes on the timer thread after each pause. The caller must call {@link #onSuccess} itself. */
    public Retry asRetrySpec() {
        return Retry.from(failures -> failures.concatMap(failure -> time.delay(onFailure())));
    }
}
