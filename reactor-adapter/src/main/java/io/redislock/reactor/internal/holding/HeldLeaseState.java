package io.redislock.reactor.internal.holding;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.Lease;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import java.lang.ref.WeakReference;
import java.time.Duration;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The state of a lease that this process holds. The subclass {@link HeldLease} adds the commands and the timers.
 * Inheritance puts both in one object, which saves memory for each lease.
 *
 * <p>A revocation cancels the work, but cancelled work may keep running, so the key stays to keep other callers out:
 * <ul>
 *   <li>A blocking function, a coroutine or a transaction reports its end even after a cancellation. The lease is
 *       renewed until then, because a commit can outlast the expiry, and is then released.
 *   <li>A plain publisher reports no end, and neither does code that got its lock from {@code acquire}. Renewal stops,
 *       or the key might never become free, and the key is left to expire.
 * </ul>
 */
public abstract class HeldLeaseState {

    /** {@link LockLoss} has no constant for this, because a new one would break applications' exhaustive switches. */
    static final LockLoss REVOKED = LockLoss.MAX_HOLD_REACHED;

    private final TimeSource clock;
    private final OwnedKey ownedKey;
    private final Lease lease;
    private final long fencingToken;
    private final ReentrantHolders holders;
    private long startNanos;
    /** A {@code ContextView}, or a weak reference to one. */
    private volatile Object context = Context.empty();
    @GuardedBy("this")
    private boolean awaitingReplicas;
    private volatile boolean revoked;

    HeldLeaseState(TimeSource clock, ShutdownPhaseTracker shutdown, OwnedKey ownedKey, Validity validity,
            long fencingToken, boolean awaitingReplicas) {
        this.clock = clock;
        this.ownedKey = ownedKey;
        this.fencingToken = fencingToken;
        this.awaitingReplicas = awaitingReplicas;
        this.startNanos = clock.nanoTime();
        this.lease = new Lease(clock, validity, this::onLoss);
        this.holders = new ReentrantHolders(shutdown);
    }

    /** Called once, on the thread that detects the loss, which may belong to an unrelated caller. */
    abstract void onLoss(LockLoss reason);

    void onGrantedTo(ContextView subscriber) {
        context = subscriber;
        holders.recordFirstHolderWork(subscriber);
    }

    /** Returns the acquiring subscriber's context, which background commands such as renewals use. */
    Context context() {
        Object known = context;
        Object found = known instanceof WeakReference<?> weak ? weak.get() : known;
        return found == null ? Context.empty() : Context.of((ContextView) found);
    }

    /**
     * Returns the context, for the handle to keep. It can lead to that handle, as a request's does, so the lease of a
     * bare one must not keep it reachable. Once it is collected, an empty context shows the same {@link BareRenewal}.
     */
    public Context passContextToHandle() {
        Context passed = context();
        if (BareRenewal.appliesTo(options(), passed) && ReactorUsingWhen.of(passed) == null) {
            context = new WeakReference<>(passed);
        }
        return passed;
    }

    public TimeSource clock() {
        return clock;
    }

    public OwnedKey ownedKey() {
        return ownedKey;
    }

    public String key() {
        return ownedKey.key().name();
    }

    public LockOptions options() {
        return ownedKey.options();
    }

    public SharingMode sharing() {
        return ownedKey.key().sharing();
    }

    /** Returns {@link io.redislock.internal.protocol.AcquireReply#NO_FENCING_TOKEN} if the lock is not fenced. */
    public long fencingToken() {
        return fencingToken;
    }

    public Lease lease() {
        return lease;
    }

    public ReentrantHolders holders() {
        return holders;
    }

    public Duration heldDuration() {
        return Duration.ofNanos(clock.nanoTime() - startNanos);
    }

    /** Restarts {@link #heldDuration()}. Returns false if the lease has ended during the wait for the replicas. */
    public synchronized boolean tryMarkReplicated() {
        startNanos = clock.nanoTime();
        awaitingReplicas = !lease.isHeld();
        return !awaitingReplicas;
    }

    /**
     * While the required replicas have yet to acknowledge the acquisition, the listeners have not been told of it, so a
     * loss or release is not reported either.
     */
    public boolean isAwaitingReplicas() {
        if (!RequiredReplicas.areRequiredBy(options())) {
            return false;
        }
        synchronized (this) {
            return awaitingReplicas;
        }
    }

    synchronized boolean tryMarkRevoked() {
        if (revoked || !lease.isHeld()) {
            return false;
        }
        holders.markHoldersRevoked();
        revoked = true;
        return true;
    }

    public boolean isRevoked() {
        return revoked;
    }

    /**
     * Unlike {@link #isRevoked}, this method waits for a revocation in progress. A revocation reports the end of the
     * lease, so a concurrent release or loss must not miss it and report the end again.
     */
    synchronized boolean wasRevokedWhileHeld() {
        return revoked;
    }

    /** Returns whether work that a revocation has cancelled may still be running. */
    boolean mustLeaveKeyToExpire() {
        return revoked && !holders.hasRevokedWorkStopped() || holders.mayRevokedWorkBeRunning();
    }

    boolean mustStopRenewingAfterRevocation() {
        return mustLeaveKeyToExpire() && holders.runningActivities().isEmpty();
    }
}
