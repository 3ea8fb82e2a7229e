package io.redislock.reactor.internal.holding;

import io.redislock.LockOptions;
import io.redislock.internal.lease.RenewalSchedule;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import java.lang.ref.WeakReference;
import java.time.Duration;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Renews a lease from its acquisition until it ends. Each renewal is planned when the last one was answered,
 * never at a fixed rate.
 *
 * <p>The handle is referred to weakly. Otherwise a lock whose handle was dropped without a release would be renewed
 * until its maximum hold time.
 */
final class Renewal extends Deadline {

    /** Delays are rounded up to 1/80 of the period, so that renewals share timer queues in spite of their jitter. */
    private static final int PARTS = 80;
    /** The multiplier of Fibonacci hashing, which spreads the beats of similar keys. */
    private static final long GOLDEN_RATIO = 0x9E3779B9L;
    /** A lease that was reserved for less than 1/50 of its expiry is not worth an extension. */
    private static final int NEGLIGIBLE_PART = 50;

    private final HeldLease held;
    private final WeakReference<Object> handle;
    private volatile boolean implied;
    private volatile Duration expiry;
    private volatile boolean stopped;
    volatile boolean foundHandleDropped;

    /** @param implied whether the lease is renewed only as a {@link BareRenewal}, or for Reactor's {@code usingWhen} */
    Renewal(HeldLease held, Object handle, boolean implied) {
        this.held = held;
        this.handle = new WeakReference<>(handle);
        this.implied = implied;
        this.expiry = held.options().expiry();
    }

    void renewForOwner(Duration wanted) {
        implied = false;
        expiry = Durations.max(expiry, wanted);
    }

    boolean isStopped() {
        return stopped;
    }

    /** The lease was only renewed while it was reserved. One last extension gives the work its whole expiry. */
    void endReservation(Duration reservedFor) {
        stop();
        LockOptions options = held.options();
        if (reservedFor.toNanos() > options.expiry().toNanos() / NEGLIGIBLE_PART) {
            held.extend(options.expiry(), options.commandTimeout(), true, held.context()).start().run();
        }
    }

    /** Plans no further renewal. {@link Extensions} takes care of one in flight. */
    void stop() {
        stopped = true;
        unset();
    }

    /** Not kept, because it would add to each held lock. */
    private RenewalSchedule schedule() {
        return new RenewalSchedule(expiry, held.clock().random());
    }

    /**
     * The leases of a shared key fall due together, so that they share {@code SharedKeyCommandBatcher}. Each key has
     * its own beat.
     */
    void planNext() {
        if (held.sharing().isShared()) {
            long now = held.clock().nanoTime() + held.ownedKey().key().hashCode() * GOLDEN_RATIO;
            set(schedule().period(), schedule().untilNextBeat(held.lease().remaining(), now));
        } else {
            plan(schedule().untilNext(held.lease().remaining()));
        }
    }

    /** A delay near the period is rounded, and joins the queue for that length. Shorter ones are rare, and exact. */
    private void plan(Duration delay) {
        long period = schedule().period().toNanos();
        long early = period - delay.toNanos();
        Duration in = early > period / 2 ? delay : delay.plusNanos(early % (period / PARTS));
        set(early > period / 2 ? schedule().period() : in, in);
    }

    private void set(Duration kind, Duration in) {
        held.leases().deadlines.set(this, kind, in);
        if (stopped) {
            unset(); // it was stopped in between
        }
    }

    @Override
    protected void due() {
        if (!held.lease().isHeld() || held.mustStopRenewingAfterRevocation()) {
            return;
        }
        if (handle.get() == null || held.holders().hasOnlyCollectedJoinedHandles()) {
            onHandleDropped();
            return;
        }
        if (implied && !isStillImplied()) {
            plan(schedule().untilRetry());
            return;
        }
        Duration timeout = schedule().timeout(held.options().commandTimeout());
        new SubscribedFirst<>(with -> held.extend(expiry, timeout, true, held.context()))
                .subscribe(ours -> {
                    if (ours) {
                        planNext();
                    }
                }, failure -> plan(schedule().untilRetry()));
    }

    private boolean isStillImplied() {
        ReactorUsingWhen owner = ReactorUsingWhen.of(held.context());
        Duration heldFor = held.heldDuration();
        return owner != null && owner.mustRenew(held.options(), heldFor)
                || heldFor.compareTo(BareRenewal.lengthFor(held.options(), held.context())) < 0;
    }

    private void onHandleDropped() {
        if (held.holders().mayWorkOutliveHandle(held.isRenewedAsBare())) {
            foundHandleDropped = true;
            held.leases().droppedHandleWarning.warnOrCountForSummary(held.key());
        } else {
            LOCK_LOG.warn("The lock {} was dropped without a release after {} ms and is released now: "
                    + "use withLock or usingWhen", WireText.shown(held.key()), held.heldDuration().toMillis());
            held.releaseNow(held.context());
        }
    }
}
