package io.redislock.reactor.internal.holding;

import io.redislock.internal.lease.RenewalSchedule;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.time.Deadline;
import java.lang.ref.WeakReference;
import java.time.Duration;
import reactor.util.context.ContextView;

/**
 * Renews a lease from its acquisition until it ends. Each renewal is planned when the last one was answered,
 * never at a fixed rate.
 *
 * <p>The handle is referred to weakly. Otherwise a lock whose handle was dropped without a release would be renewed
 * until its maximum hold time.
 */
final class Renewal extends Deadline {

    /** Delays are rounded up to such a part of the period. A jitter of any length would need a timer task each. */
    private static final int PARTS = 80;
    /** The multiplier of Fibonacci hashing, which spreads the beats of similar keys. */
    private static final long GOLDEN_RATIO = 0x9E3779B9L;

    private final HeldLease held;
    private final WeakReference<Object> handle;
    private final ContextView context;
    private volatile boolean stopped;

    Renewal(HeldLease held, Object handle, ContextView context) {
        this.held = held;
        this.handle = new WeakReference<>(handle);
        this.context = context;
    }

    void begin() {
        planNext(); // it may have been delivered late
    }

    /** Plans no further renewal. {@link Extensions} takes care of one in flight. */
    void stop() {
        stopped = true;
        unset();
    }

    /** Not kept, because it would add to each held lock. */
    private RenewalSchedule schedule() {
        return new RenewalSchedule(held.options().expiry(), held.environment().clock().random());
    }

    /** The leases of a shared key fall due together, so that they share {@link Batches}. Each key has its own beat. */
    private void planNext() {
        if (held.sharing().isShared()) {
            long now = held.environment().clock().nanoTime() + held.owned().key().hashCode() * GOLDEN_RATIO;
            set(schedule().period(), schedule().untilNextBeat(held.lease().remaining(), now));
        } else {
            plan(schedule().untilNext(held.lease().remaining()));
        }
    }

    private void plan(Duration delay) {
        long period = schedule().period().toNanos();
        long early = period - delay.toNanos();
        Duration in = early > period / 2 ? delay : delay.plusNanos(early % (period / PARTS));
        set(early > period / 2 ? schedule().period() : in, in);
    }

    private void set(Duration kind, Duration in) {
        held.environment().deadlines().set(this, kind, in);
        if (stopped) {
            unset(); // it was stopped in between
        }
    }

    @Override
    protected void due() {
        if (!held.lease().isHeld() || held.isAbandoned()) {
            return;
        }
        if (handle.get() == null) {
            held.onDropped();
            return;
        }
        Duration timeout = schedule().timeout(held.options().commandTimeout());
        new SubscribedFirst<>(with -> held.extend(held.options().expiry(), timeout, true, context)).subscribe(ours -> {
            if (ours) {
                planNext();
            }
        }, failure -> plan(schedule().untilRetry()));
    }
}
