package io.redislock.reactor.internal.lettuce.connection;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * Delays the acquisitions on a server that may have lost locks. It would grant their keys again while the first holders
 * still work. During the delay, those holders reconnect, check their leases and cancel their work.
 *
 * <p>An acquisition does not wait here, where it would use up its timeout, its lease and a slot of the limiter. It
 * fails at once with {@link #REJECTION}, and its caller makes a new attempt when {@link #nanosSinceEnd} says so. That
 * includes the commands that Lettuce has kept and writes after its own reconnect, which run all the same. Only two
 * things wait here: the reply to such a {@code take}, and a command that a Cluster has redirected with ASK, whose
 * caller does not know of this server.
 */
public final class HoldBack {

    /**
     * Another process may need a second for its next attempt to connect ({@link OverlappingAttempts}), or half of that
     * for its next poll of the Sentinels. The rest is for connecting and for checking its leases.
     */
    static final Duration DURATION = Duration.ofMillis(1250);

    static final Throwable REJECTION = StoreFailure.withoutEffect("the server may have lost locks in a failover or a "
            + "restart, so new ones are held back", null);

    private final Disposable.Swap timer = Disposables.swap();
    @GuardedBy("this")
    private final List<Runnable> delayed = new ArrayList<>();
    @GuardedBy("this")
    private boolean everBegun;
    @GuardedBy("this")
    private long endNanos;
    private volatile boolean active;

    /** Starts the full delay again if one is running, because the server may have changed twice. */
    public synchronized void begin() {
        if (!timer.isDisposed()) {
            long end = TimeSource.SYSTEM.nanoTime() + DURATION.toNanos();
            endNanos = end;
            everBegun = true;
            active = true;
            timer.update(TimeSource.SYSTEM.schedule(() -> endUnlessProlonged(end), DURATION));
        }
    }

    boolean isActive() {
        return active && nanosSinceEnd() < 0;
    }

    /** Negative during a hold-back, and {@link Long#MAX_VALUE} if there has been none. */
    public synchronized long nanosSinceEnd() {
        return everBegun ? TimeSource.SYSTEM.nanoTime() - endNanos : Long.MAX_VALUE;
    }

    /** Returns false, and does not run the task, if the hold-back has ended. */
    synchronized boolean tryDelay(Runnable sending) {
        return active && delayed.add(sending);
    }

    private void endUnlessProlonged(long end) {
        List<Runnable> due;
        synchronized (this) {
            if (end != endNanos) {
                return;
            }
            active = false;
            due = List.copyOf(delayed);
            delayed.clear();
        }
        due.forEach(Runnable::run);
    }

    /** Runs the delayed tasks now, so the connection must be closed already. */
    void close() {
        long end;
        synchronized (this) {
            timer.dispose();
            end = endNanos;
        }
        endUnlessProlonged(end);
    }
}
