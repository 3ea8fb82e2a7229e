package io.redislock.reactor.internal.kept;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Sinks;

/**
 * One call's turn at a {@link KeptKey}. It lasts until the call's handle and those that have joined it are released,
 * and then for the call's minimum hold. Disposing it gives back the turn of a call that has ended without a handle.
 */
public final class Turn implements Disposable {

    final boolean reader;
    /** Completes empty if the call gives up. */
    final Sinks.One<Boolean> admitted = Sinks.one();
    private final KeptKey key;
    private final boolean keeps;
    private final AtomicInteger handles = new AtomicInteger(1);
    private final Disposable.Composite minimumHolds = Disposables.composite();

    /** @param keeps whether the key's owner is to keep the call's lease */
    Turn(KeptKey key, boolean reader, boolean keeps) {
        this.key = key;
        this.reader = reader;
        this.keeps = keeps;
    }

    /** Returns false if the turn is over. Otherwise one more {@link #leave} must follow. */
    public boolean tryShare() {
        return handles.getAndUpdate(count -> count == 0 ? 0 : count + 1) > 0;
    }

    /**
     * Lets the owner keep the lease once the call uses it. Until then, a call for several keys must be able to release
     * one key if it cannot get the others.
     */
    public void onUsed(KeepableLock lock) {
        if (keeps) {
            key.keep(lock, other -> other != this);
        }
    }

    public void onExtended(Duration expiry, TimeSource time) {
        key.onExtended(expiry, time);
    }

    public void leave(Duration minimumHold, TimeSource time) {
        if (minimumHold.isZero() || minimumHolds.isDisposed() || key.ended) {
            dispose();
        } else {
            minimumHolds.add(time.schedule(this::dispose, minimumHold));
        }
    }

    void stopMinimumHold() {
        minimumHolds.dispose();
    }

    @Override
    public void dispose() {
        if (handles.getAndUpdate(count -> Math.max(0, count - 1)) == 1) {
            key.leave(this);
            admitted.tryEmitEmpty();
        }
    }
}
