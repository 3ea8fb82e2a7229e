package io.redislock.reactor.internal.closing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * Makes a drain wait for a caller that must go on although it holds no lease yet, and admit its calls of {@code take}.
 * Put it into the context of those calls, under its class, and dispose of it once the caller has its lock or has given
 * up. It begins with the first {@code take} or {@code inspect}, which tells it the locks behind any decorators.
 */
public final class DrainHold implements Disposable {

    @GuardedBy("this")
    private @Nullable ShutdownPhaseTracker shutdown;
    @GuardedBy("this")
    private ShutdownPhaseTracker.@Nullable PendingOperation pending;
    @GuardedBy("this")
    private boolean needed = true;
    @GuardedBy("this")
    private boolean disposed;
    @GuardedBy("this")
    private boolean tooLate;
    private volatile @Nullable Scheduler scheduler;

    /** Returns whether the context has a hold for which the drain waits. */
    public static boolean beginIfPresent(ContextView context, ShutdownPhaseTracker ofLocks,
            @Nullable Scheduler configured) {
        return context.<DrainHold>getOrEmpty(DrainHold.class).filter(hold -> hold.begin(ofLocks, configured))
                .isPresent();
    }

    /** Emits on the configured scheduler of those locks, or at once without one. A cancel interrupts nothing. */
    public Mono<Boolean> moveToScheduler() {
        Scheduler configured = scheduler;
        return configured == null ? Mono.just(true)
                : Mono.create(sink -> configured.schedule(() -> sink.success(true)));
    }

    private synchronized boolean begin(ShutdownPhaseTracker ofLocks, @Nullable Scheduler configured) {
        scheduler = configured;
        shutdown = ofLocks;
        if (pending == null && needed && !disposed) {
            pending = ofLocks.delayDrain();
            tooLate = ofLocks.mustRejectAcquisition(false);
        }
        return isAwaited();
    }

    public synchronized boolean isAwaited() {
        return pending != null && !tooLate;
    }

    /** A hold that is needed again begins with the next call. */
    public void setNeeded(boolean isNeeded) {
        ShutdownPhaseTracker.PendingOperation ended = null;
        synchronized (this) {
            needed = isNeeded;
            if (!isNeeded) {
                ended = pending;
                pending = null;
            }
        }
        if (ended != null) {
            ended.markDone();
        }
    }

    /** Whether the drain had begun before the hold. Any {@code take} fails then. */
    public synchronized boolean cameTooLate() {
        return tooLate;
    }

    public synchronized boolean hasDrainBegun() {
        return shutdown != null && shutdown.mustRejectAcquisition(false);
    }

    @Override
    public void dispose() {
        synchronized (this) {
            disposed = true;
        }
        setNeeded(false);
    }
}
