package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * A warning that one cause can bring for hundreds of locks. The first is named at once. Those that follow are named at
 * debug level, and counted in one warning every ten seconds and at the close.
 */
final class SummedWarning {

    private static final Duration PERIOD = Duration.ofSeconds(10);

    private final Time clock;
    private final Log log;
    private final String forOne;
    private final String forMore;
    private final Disposable.Swap timer = Disposables.swap();
    private boolean counting;
    private long count;
    private @Nullable String last;

    /**
     * @param forOne a format that takes the key
     * @param forMore a format that takes the count and the last key
     */
    SummedWarning(Time clock, Log log, String forOne, String forMore) {
        this.clock = clock;
        this.log = log;
        this.forOne = forOne;
        this.forMore = forMore;
    }

    synchronized void warn(String key) {
        last = WireText.shown(key);
        if (counting) {
            count++;
            log.debug(forOne, last);
        } else {
            log.warn(forOne, last);
            beginPeriod();
        }
    }

    private void beginPeriod() {
        counting = true;
        count = 0;
        timer.update(clock.schedule(this::sumUp, PERIOD));
    }

    private synchronized void sumUp() {
        counting = false;
        if (count > 0) {
            log.warn(forMore, count, last);
            beginPeriod();
        }
    }

    /** Logs the sum so far. No timer may outlive the locks, so later cases get one warning and no sum. */
    synchronized void close() {
        timer.dispose();
        sumUp();
        counting = false;
    }
}
