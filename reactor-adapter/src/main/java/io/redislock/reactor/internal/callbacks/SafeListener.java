package io.redislock.reactor.internal.callbacks;

import io.redislock.LockListener;
import io.redislock.LockLoss;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.work.BlockingWorkThreadMarker;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/**
 * Passes events on to each of the user's listeners, and the outcomes of acquisitions to {@link OutageReporter}. What
 * listeners throw is logged and changes nothing.
 */
public final class SafeListener implements LockListener {

    private static final AsyncLogger LOG = AsyncLogger.of(LockListener.class);

    private final List<LockListener> listeners;
    private final OutageReporter outages;

    public SafeListener(List<LockListener> listeners, OutageReporter outages) {
        this.outages = outages;
        this.listeners = List.copyOf(listeners);
    }

    public OutageReporter outages() {
        return outages;
    }

    private void report(Consumer<LockListener> event) {
        for (int i = 0; i < listeners.size(); i++) {
            // a listener is not part of any caller's work
            BlockingWorkThreadMarker before = BlockingWorkThreadMarker.swapCurrent(null);
            try {
                event.accept(listeners.get(i));
            } catch (Throwable thrown) {
                LOG.warn("A lock listener threw; this changes nothing", thrown);
            } finally {
                BlockingWorkThreadMarker.swapCurrent(before);
            }
        }
    }

    @Override
    public void acquired(String name, String key, Duration waited, long attempts) {
        outages.onSuccess(CallKind.WRITE, key);
        report(listener -> listener.acquired(name, key, waited, attempts));
    }

    @Override
    public void busyAttempt(String name, String key, long attempt) {
        report(listener -> listener.busyAttempt(name, key, attempt));
    }

    @Override
    public void waiting(String name, String key) {
        report(listener -> listener.waiting(name, key));
    }

    @Override
    public void waitEnded(String name, String key) {
        report(listener -> listener.waitEnded(name, key));
    }

    @Override
    public void notAcquired(String name, String key, Duration waited, long attempts) {
        report(listener -> listener.notAcquired(name, key, waited, attempts));
    }

    @Override
    public void unavailable(String name, String key, Duration waited, LockUnavailableException failure) {
        report(listener -> listener.unavailable(name, key, waited, failure));
    }

    @Override
    public void refused(String name, String key) {
        report(listener -> listener.refused(name, key));
    }

    @Override
    public void abandoned(String name, String key, Duration waited) {
        report(listener -> listener.abandoned(name, key, waited));
    }

    @Override
    public void extended(String name, String key) {
        report(listener -> listener.extended(name, key));
    }

    @Override
    public void suspect(String name, String key) {
        report(listener -> listener.suspect(name, key));
    }

    @Override
    public void lost(String name, String key, LockLoss reason, Duration heldFor) {
        report(listener -> listener.lost(name, key, reason, heldFor));
    }

    @Override
    public void released(String name, String key, Duration heldFor) {
        report(listener -> listener.released(name, key, heldFor));
    }

    @Override
    public void releaseFailed(String name, String key) {
        report(listener -> listener.releaseFailed(name, key));
    }

    @Override
    public void unreplicated(String name, String key) {
        report(listener -> listener.unreplicated(name, key));
    }
}
