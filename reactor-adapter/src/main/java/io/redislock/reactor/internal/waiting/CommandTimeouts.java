package io.redislock.reactor.internal.waiting;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * The command timeouts of the waiters for one key. They share one attempt, so each waiter's timeout runs from the
 * moment Redis began to owe an answer, or from its arrival if that is later. Not thread-safe.
 */
final class CommandTimeouts {

    /** Waiters whose timeouts end within this time fail together, so that many of them cost little. */
    private static final long STEP_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private final long silentSinceNanos;
    private long dueNanos;

    /** Redis owes an answer from now on. */
    CommandTimeouts(long now, WaitQueue waiters) {
        this.silentSinceNanos = now;
        this.dueNanos = now + waiters.shortestTimeoutNanos();
    }

    /** When the next timeout ends, or earlier. */
    long dueNanos() {
        return dueNanos;
    }

    void checkBy(long nanos) {
        dueNanos = Math.min(dueNanos, nanos);
    }

    /** The timeout for a command that is sent now for this waiter. */
    Duration left(Waiter waiter, long now) {
        return Duration.ofNanos(Math.max(STEP_NANOS, waiter.unansweredNanos(silentSinceNanos) - now));
    }

    /** Returns those of the waiters whose time is up, and plans the next check for the others. */
    List<Waiter> expired(List<Waiter> waiters, long now) {
        List<Waiter> expired = new ArrayList<>();
        dueNanos = LockTable.NEVER;
        for (Waiter waiter : waiters) {
            long limit = waiter.unansweredNanos(silentSinceNanos);
            if (now >= limit) {
                expired.add(waiter);
            } else {
                checkBy(Math.max(limit, now + STEP_NANOS));
            }
        }
        return expired;
    }
}
