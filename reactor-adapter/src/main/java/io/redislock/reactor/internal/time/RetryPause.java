package io.redislock.reactor.internal.time;

import java.time.Duration;
import reactor.util.retry.Retry;

/**
 * Decides when to try again something that has failed and that the library can do without, such as client tracking.
 * Every fallback asks one of these, so none is permanent. The pause doubles with each failure, until a success.
 *
 * <p>What needs a command of its own to be tried uses {@link #retry}. What the next call can try asks {@link #isOn}.
 */
public final class RetryPause {

    private static final Duration FIRST_PAUSE = Duration.ofMillis(100);
    /** Redis merges equal refusals into one entry of {@code ACL LOG} if they are less than a minute apart. */
    private static final Duration LONGEST_PAUSE = Duration.ofSeconds(30);

    private final Time time;
    private final long firstNanos;
    private final long longestNanos;

    /** Zero since the last success. */
    private volatile long pauseNanos;
    private volatile long endNanos;

    public RetryPause(Time time) {
        this(time, FIRST_PAUSE);
    }

    public RetryPause(Time time, Duration firstPause) {
        this(time, firstPause, LONGEST_PAUSE);
    }

    public RetryPause(Time time, Duration firstPause, Duration longestPause) {
        this.time = time;
        this.firstNanos = firstPause.toNanos();
        this.longestNanos = longestPause.toNanos();
        this.endNanos = time.nanoTime();
    }

    /** Whether it is too early for another try. */
    public boolean isOn() {
        return endNanos - time.nanoTime() > 0;
    }

    /**
     * Begins a pause, and returns what is left of it. A failure during a pause does not extend it: commands that were
     * in flight together fail for the same cause.
     */
    public synchronized Duration failed() {
        long now = time.nanoTime();
        if (endNanos - now <= 0) {
            pauseNanos = Math.min(longestNanos, Math.max(firstNanos, 2 * pauseNanos));
            // Up to a quarter less, so that the processes that failed together do not all try together.
            endNanos = now + Math.max(firstNanos, pauseNanos - time.random().nextLong(pauseNanos / 4 + 1));
        }
        return Duration.ofNanos(endNanos - now);
    }

    /** Whether the last try has failed. */
    public boolean hasFailed() {
        return pauseNanos != 0;
    }

    /** Ends the pause. The next failure begins the shortest one again. */
    public synchronized void succeeded() {
        pauseNanos = 0;
        endNanos = time.nanoTime();
    }

    /** Subscribes again, on the timer, after the pause for each failure. The caller reports {@link #succeeded}. */
    public Retry retry() {
        return Retry.from(failures -> failures.concatMap(failure -> time.delay(failed())));
    }
}
