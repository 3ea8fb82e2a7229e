package io.redislock.reactor.internal.time;

import java.time.Duration;
import reactor.util.retry.Retry;

/**
 * Decides when to retry an optional feature that has failed, such as client tracking. The library works without the
 * feature for a pause and then tries again, so that no failure disables a feature for good. The pause doubles with each
 * failure, up to a maximum, and a success resets it.
 *
 * <p>There are two ways to use this class:
 * <ul>
 * <li>To resend a failed command after each pause, pass {@link #asRetrySpec} to {@code retryWhen}.
 * <li>To retry as part of a later call, check {@link #isPaused} before using the feature.
 * </ul>
 */
public final class FailedFeatureRetryBackoff {

    private static final Duration DEFAULT_FIRST_PAUSE = Duration.ofMillis(100);
    /**
     * The default for the longest pause. It is below a minute so that retries of a denied command do not fill
     * {@code ACL LOG}: Redis merges equal denials into one entry if they are less than a minute apart.
     */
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

    /** Returns whether the pause after the last failure is still running, so that it is too early to retry. */
    public boolean isPaused() {
        return pauseEndNanos - time.nanoTime() > 0;
    }

    /**
     * Records a failure, starts a pause, and returns the time until the pause ends. A failure during a pause does not
     * extend the pause, because commands that were in flight together fail for the same cause.
     */
    public synchronized Duration onFailure() {
        long now = time.nanoTime();
        if (pauseEndNanos - now <= 0) {
            pauseNanos = Math.min(maxPauseNanos, Math.max(firstPauseNanos, 2 * pauseNanos));
            // The pause is shortened randomly by up to a quarter, so that processes that have failed at the same time
            // do not all retry at the same time.
            pauseEndNanos = now + Math.max(firstPauseNanos, pauseNanos - time.random().nextLong(pauseNanos / 4 + 1));
        }
        return Duration.ofNanos(pauseEndNanos - now);
    }

    public boolean hasLastTryFailed() {
        return pauseNanos != 0;
    }

    /** Records a success, which ends the current pause. The next failure starts again with the shortest pause. */
    public synchronized void onSuccess() {
        pauseNanos = 0;
        pauseEndNanos = time.nanoTime();
    }

    /**
     * Returns a Reactor {@code Retry} that records each failure, and resubscribes on the timer thread after the pause.
     * The caller must call {@link #onSuccess} itself.
     */
    public Retry asRetrySpec() {
        return Retry.from(failures -> failures.concatMap(failure -> time.delay(onFailure())));
    }
}
