package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.time.Duration;

/**
 * Logs one warning if the shutdown of a {@code ReactiveRedisLocks} cancels work that has the option
 * {@code finishOnCancel}.
 *
 * <p>Users expect such work to finish. But a shutdown cancels all work that is still running after
 * {@code drainTimeout}, which is zero by default. Without the warning, users would not notice that their work was cut
 * short.
 */
public final class WorkCancelledByCloseWarning {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.ReactiveRedisLocks");

    private int lockCount;
    private String lastKey = "";

    /**
     * Includes the lease in the warning of {@link #logIfAnyCounted} if its work has the option {@code finishOnCancel}.
     * Called for each held lease just before a shutdown cancels the remaining work.
     */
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
