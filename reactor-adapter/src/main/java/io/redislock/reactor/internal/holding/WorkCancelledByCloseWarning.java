package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.WireText;
import java.time.Duration;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Logs one warning if closing cancels work that has the option {@code finishOnCancel}. Users expect such work to
 * finish, but closing cancels all work after {@code drainTimeout}.
 */
public final class WorkCancelledByCloseWarning {

    private int lockCount;
    private String lastKey = "";

    /** Called for each held lease just before closing cancels the remaining work. */
    public void countIfFinishOnCancel(HeldLease lease) {
        if (lease.holders().hasFinishOnCancelWork()) {
            lockCount++;
            lastKey = lease.key();
        }
    }

    public void logIfAnyCounted(Duration drainTimeout) {
        if (lockCount > 0) {
            String others = lockCount == 1 ? "" : " and " + (lockCount - 1) + " more";
            LOG.warn("Closing cancels work with finishOnCancel under the lock {}{}, because the drain timeout of {} ms "
                            + "is over. To let such work finish, raise the builder's drainTimeout, or "
                            + "redislock.drain-timeout in Spring Boot",
                    WireText.shown(lastKey), others, drainTimeout.toMillis());
        }
    }
}
