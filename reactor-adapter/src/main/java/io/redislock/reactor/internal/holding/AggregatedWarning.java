package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * Logs a warning that a single cause can trigger for hundreds of locks, without flooding the log. The first affected
 * key is logged as a warning at once. Further keys are logged at debug level, and are counted in a summary warning
 * every ten seconds and on closing.
 */
final class AggregatedWarning {

    private static final Duration SUMMARY_INTERVAL = Duration.ofSeconds(10);

    private final TimeSource clock;
    private final AsyncLogger log;
    private final String singleFormat;
    private final String summaryFormat;
    private final Disposable.Swap timer = Disposables.swap();
    private boolean aggregating;
    private long suppressedCount;
    private @Nullable String lastKey;

    /**
     * @param singleFormat the log message for one lock, with a placeholder for its key
     * @param summaryFormat the log message of a summary, with placeholders for the number of locks and the last key
     */
    AggregatedWarning(TimeSource clock, AsyncLogger log, String singleFormat, String summaryFormat) {
        this.clock = clock;
        this.log = log;
        this.singleFormat = singleFormat;
        this.summaryFormat = summaryFormat;
    }

    synchronized void warnOrCountForSummary(String key) {
        lastKey = WireText.shown(key);
        if (aggregating) {
            suppressedCount++;
            log.debug(singleFormat, lastKey);
        } else {
            log.warn(singleFormat, lastKey);
            startSummaryInterval();
        }
    }

    private void startSummaryInterval() {
        aggregating = true;
        suppressedCount = 0;
        timer.update(clock.schedule(this::logSummary, SUMMARY_INTERVAL));
    }

    private synchronized void logSummary() {
        aggregating = false;
        if (suppressedCount > 0) {
            log.warn(summaryFormat, suppressedCount, lastKey);
            startSummaryInterval();
        }
    }

    /**
     * Logs a final summary of the suppressed warnings, and permanently stops the timer that logs the periodic
     * summaries. Called when the {@code ReactiveRedisLocks} closes, so that the timer does not outlive it.
     */
    synchronized void logSummaryAndStopTimer() {
        timer.dispose();
        logSummary();
        // Repeats of this warning are normally logged at debug level and counted in a periodic summary. The summaries
        // have now stopped for good, so a repeat during the rest of the shutdown could go unnoticed. So log the next
        // repeat as a warning again. Any further repeats appear only at debug level.
        aggregating = false;
    }
}
