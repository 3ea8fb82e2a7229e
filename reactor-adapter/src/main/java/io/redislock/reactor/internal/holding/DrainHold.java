package io.redislock.reactor.internal.holding;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;

/**
 * Makes a drain wait for a caller whose {@code take} obliges it to go on, although it holds no lease yet. Put it into
 * the context of that call, under its class, and dispose of it once the caller has its lock or has given up.
 */
public final class DrainHold implements Disposable {

    @GuardedBy("this")
    private @Nullable ShutdownPhaseTracker shutdown;
    @GuardedBy("this")
    private ShutdownPhaseTracker.@Nullable PendingOperation pending;
    @GuardedBy("this")
    private boolean disposed;
    @GuardedBy("this")
    private boolean tooLate;

    public synchronized void begin(ShutdownPhaseTracker ofLocks) {
        if (shutdown == null && !disposed) {
            shutdown = ofLocks;
            pending = ofLocks.delayDrain();
            tooLate = ofLocks.mustRejectAcquisition(false);
        }
    }

    /** Whether closing had begun before the first {@code take}, which was therefore not sent. */
    public synchronized boolean cameTooLate() {
        return tooLate;
    }

    public synchronized boolean areLocksClosed() {
        return shutdown != null && shutdown.isClosed();
    }

    @Override
    public void dispose() {
        ShutdownPhaseTracker.PendingOperation ended;
        synchronized (this) {
            disposed = true;
            ended = pending;
        }
        if (ended != null) {
            ended.markDone();
        }
    }
}
