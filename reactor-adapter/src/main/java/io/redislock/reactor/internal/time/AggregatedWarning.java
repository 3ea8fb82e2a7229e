package io.redislock.reactor.internal.time;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.WireText;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Logs a warning that a single cause can trigger for hundreds of locks. The first key is logged as a warning at once.
 * Further keys are logged at debug level, and counted in a periodic summary warning.
 */
public final class AggregatedWarning {

    private static final Duration SUMMARY_INTERVAL = Duration.ofSeconds(10);

    private final TimeSource clock;
    private final String singleFormat;
    private final String summaryFormat;
    private final Disposable.Swap timer = Disposables.swap();
    @GuardedBy("this")
    private boolean aggregating;
    @GuardedBy("this")
    private long suppressedCount;
    @GuardedBy("this")
    private @Nullable String lastKey;

    /** The first format has a placeholder for a key, and the second for the number of locks and the last key. */
    public AggregatedWarning(TimeSource clock, String singleFormat, String summaryFormat) {
        this.clock = clock;
        this.singleFormat = singleFormat;
        this.summaryFormat = summaryFormat;
    }

    public synchronized void warnOrCountForSummary(String key) {
        lastKey = WireText.shown(key);
        if (aggregating) {
            suppressedCount++;
            LOCK_LOG.debug(singleFormat, lastKey);
        } else {
            LOCK_LOG.warn(singleFormat, lastKey);
            startSummaryInterval();
        }
    }

    @GuardedBy("this")
    private void startSummaryInterval() {
        aggregating = true;
        suppressedCount = 0;
        timer.update(clock.schedule(this::logSummary, SUMMARY_INTERVAL));
    }

    private synchronized void logSummary() {
        aggregating = false;
        if (suppressedCount == 0) {
            return;
        }
        if (suppressedCount == 1) {
            LOCK_LOG.warn(singleFormat, lastKey);
        } else {
            LOCK_LOG.warn(summaryFormat, suppressedCount, lastKey);
        }
        startSummaryInterval();
    }

    public synchronized void logSummaryAndStopTimer() {
        timer.dispose();
        logSummary();
        // No summary will follow, so the next repeat must be a warning again, or it could go unnoticed.
        aggregating = false;
    }
}
