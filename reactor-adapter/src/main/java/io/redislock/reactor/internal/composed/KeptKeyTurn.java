package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/**
 * One call's turn at a {@link KeptKey}. It lasts until the call's handle and those that have joined it are released,
 * and then for the call's minimum hold. If the call has joined the lease of a suspended transaction, it has an outer
 * turn there, which lasts until its own transaction has ended.
 */
public final class KeptKeyTurn {

    /** A handle that ends its turn when it is released. */
    public interface Lock extends UndecoratedGrantedLock {

        void addTurn(KeptKeyTurn inner);

        /** Like {@link #join}, but the new handle shares the given turn instead of this handle's. */
        @Nullable UndecoratedGrantedLock joinDuring(@Nullable KeptKeyTurn turn, ContextView acquisition);

        /** Renews the lease from now on if it belongs to a plain {@code acquire} that has no options about that. */
        void renewAsWork();
    }

    private final KeptKey key;
    private final boolean keeps;
    private final LockOptions options;
    private final TimeSource time;
    private final AtomicInteger handles = new AtomicInteger(1);
    private volatile @Nullable KeptKeyTurn outer;
    /** Is {@code null} until the lock is used. */
    private volatile @Nullable Supplier<Duration> restOfMinimumHold;

    KeptKeyTurn(KeptKey key, boolean keeps, LockOptions options, TimeSource time) {
        this.key = key;
        this.keeps = keeps;
        this.options = options;
        this.time = time;
    }

    public KeptKeyTurn inside(@Nullable KeptKeyTurn enclosing) {
        outer = enclosing;
        return this;
    }

    /** Returns false if the turn is over. Otherwise one more {@link #leave} must follow. */
    public boolean tryShare() {
        return handles.getAndUpdate(count -> count == 0 ? 0 : count + 1) > 0;
    }

    /** The lease is kept only from now on, because a call for several keys must be able to give one back. */
    public void onUsed(Lock lock) {
        if (restOfMinimumHold == null) {
            restOfMinimumHold = time.startCountdown(options.holdAtLeast());
        }
        KeptKeyTurn enclosing = outer;
        if (keeps) {
            key.keep(transaction -> lock.joinDuring(enclosing, transaction));
        } else if (enclosing != null) {
            enclosing.onUsed(lock);
        }
    }

    public void leave() {
        if (handles.decrementAndGet() > 0) {
            return;
        }
        if (key.lease() instanceof Lock kept) {
            kept.renewAsWork();
        }
        Supplier<Duration> rest = restOfMinimumHold;
        Duration hold = rest == null ? Duration.ZERO : Collections.max(List.of(rest.get(), options.holdAfter()));
        if (hold.isZero()) {
            end();
        } else {
            time.schedule(this::end, hold);
        }
    }

    private void end() {
        key.leave();
        KeptKeyTurn enclosing = outer;
        if (enclosing != null) {
            enclosing.leave();
        }
    }
}
