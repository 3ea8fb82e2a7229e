package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.store.QueueStore;
import java.time.Duration;

/**
 * How soon after a busy attempt a change of the key may lead to another (rule 4). Not thread-safe.
 *
 * <p>The server reports only that the key has changed. When the holders change, an attempt every few milliseconds is
 * worthwhile. When an attempt finds the same holder again, the gap doubles: a server whose table of watched keys
 * overflows reports changes that did not happen. So there are few attempts within one delay of a schedule, whatever the
 * server reports. On a shared key the gap grows slowly, because the release of one holder among several looks the same.
 */
final class ChangePace {

    /** Also how far apart two readings of the same lease's end can be. */
    private static final long SHORTEST_GAP_NANOS = 2 * Moments.PTTL_NANOS;
    /** On a shared key the gap grows by this part of itself, and so stays about this part of the time waited. */
    private static final int SHARED_PART = 16;

    private final long longestGapNanos;
    private boolean seenBusy;
    private long endNanos;
    private long lastNanos;
    private long gapNanos;

    /** @param delay the first delay of the schedule: the gap grows to half of it, or to a second at most */
    ChangePace(Duration delay) {
        this.longestGapNanos = Math.min(QueueStore.RENEWAL.toNanos(), delay.dividedBy(2).toNanos());
    }

    /** The earliest moment for an attempt after a change. */
    long nextNanos() {
        return lastNanos + gapNanos;
    }

    /**
     * An attempt was busy.
     *
     * @param holderEndNanos when the holder's lease ends; {@link Moments#NEVER} when it has no end
     * @param afterChange whether the attempt was made because of a change
     * @param shared whether the key may have several holders
     */
    void busy(long nowNanos, long holderEndNanos, boolean afterChange, boolean shared) {
        boolean another = !seenBusy || Math.abs(endNanos - holderEndNanos) > SHORTEST_GAP_NANOS;
        if (another) {
            gapNanos = afterChange ? SHORTEST_GAP_NANOS : 0;
        } else if (afterChange) {
            long growth = shared ? gapNanos / SHARED_PART : gapNanos;
            gapNanos = Math.max(SHORTEST_GAP_NANOS, Math.min(longestGapNanos, gapNanos + growth));
        }
        seenBusy = true;
        endNanos = holderEndNanos;
        lastNanos = nowNanos;
    }
}
