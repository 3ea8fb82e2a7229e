package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.Lease;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The state of a lock that this process holds: its key, its deadline, its age, and the calls that use it. The subclass
 * {@link HeldLease} adds the Redis commands and the timers. Inheritance puts both parts in one object, which saves
 * memory for each held lock.
 *
 * <p>The application or an operator can take a lock away from its holder by calling {@code revoke}. The holder is then
 * told that the lock is lost, and its work is cancelled. Cancelled work may keep running for a while, so the key stays
 * in Redis to keep other callers out. The kind of work decides when the key becomes free:
 * <ul>
 *   <li>A blocking function, a coroutine or a transaction reports its end even after a cancellation. The library renews
 *       the key until that report, because a commit, for example, can outlast the expiry. It then releases the key.
 *   <li>A plain publisher sends no signal after a cancellation. Code that got its lock from {@code acquire} reports no
 *       end either. The library stops renewing the key and lets it expire.
 * </ul>
 */
public abstract class HeldLeaseState {

    /**
     * The loss reason reported to a holder when {@code revoke} takes its lock away. Revocation has no constant of its
     * own in the public enum {@code LockLoss}, because adding one would break applications' exhaustive switches.
     */
    static final LockLoss REVOKED = LockLoss.MAX_HOLD_REACHED;

    private final TimeSource clock;
    private final OwnedKey ownedKey;
    private final Lease lease;
    private final long fencingToken;
    private final ReentrantHolders holders;
    private long startNanos;
    private volatile ContextView context = Context.empty();
    /** Whether the required replicas have yet to acknowledge the acquisition. Guarded by this object's monitor. */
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

    /**
     * Handles the loss of the lease. It is called once, on the thread that detects the loss, which may belong to an
     * unrelated caller.
     */
    abstract void onLoss(LockLoss reason);

    /** Records the Reactor context of the subscriber to which the lease is granted. */
    void onGrantedTo(ContextView subscriber) {
        context = subscriber;
        holders.recordFirstHolderWork(subscriber);
    }

    /**
     * Returns the Reactor context of the subscriber that acquired the lock. Background commands, such as renewals, use
     * this context because they have no subscriber of their own.
     */
    Context context() {
        return Context.of(context);
    }

    TimeSource clock() {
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

    /**
     * Returns the lease's fencing token, or {@link io.redislock.internal.protocol.AcquireReply#NO_FENCING_TOKEN} if the
     * lock is not fenced.
     */
    public long fencingToken() {
        return fencingToken;
    }

    public Lease lease() {
        return lease;
    }

    public ReentrantHolders holders() {
        return holders;
    }

    /** Returns the time for which the lease has been held so far. */
    public Duration heldDuration() {
        return Duration.ofNanos(clock.nanoTime() - startNanos);
    }

    /**
     * Records that the required replicas have acknowledged the acquisition of the lock. {@link #heldDuration()} counts
     * from now on. Returns false if the lock was lost during the wait for the replicas.
     */
    public synchronized boolean tryMarkReplicated() {
        startNanos = clock.nanoTime();
        awaitingReplicas = !lease.isHeld();
        return !awaitingReplicas;
    }

    /**
     * Returns whether the required replicas have yet to acknowledge the acquisition. Such a lease has not been reported
     * to the listeners as acquired, so its loss or release is not reported either.
     */
    public boolean isAwaitingReplicas() {
        if (!RequiredReplicas.areRequiredBy(options())) {
            return false;
        }
        synchronized (this) {
            return awaitingReplicas;
        }
    }

    /** Marks the lease and its holders as revoked. Returns false if the lease has ended or is already revoked. */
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
     * Returns whether {@code revoke} has taken this lock from its holder, first waiting for any revocation in progress.
     *
     * <p>A revocation tells the holder and the listeners that the lock is lost. Code that handles a release or loss
     * calls this method to avoid reporting the lock's end a second time. The unsynchronized {@link #isRevoked} could
     * miss a concurrent revocation.
     */
    synchronized boolean wasRevokedWhileHeld() {
        return revoked;
    }

    /**
     * Returns whether a release must leave the key to expire instead of deleting it. That is so if {@code revoke} has
     * taken a lock away from the holder, but the holder's code may still be running.
     */
    boolean mustLeaveKeyToExpire() {
        return revoked && !holders.hasRevokedWorkStopped() || holders.mayRevokedWorkBeRunning();
    }

    /**
     * Returns whether the library should stop renewing this lock and let it expire, after {@code revoke} has cancelled
     * the holder's work.
     *
     * <p>Cancelled work may keep running, so the library normally renews the lock until the work reports its end. Some
     * work, such as a plain publisher, never reports its end after a cancellation. This method returns true for such
     * work, because the lock might otherwise never be freed.
     */
    boolean mustStopRenewingAfterRevocation() {
        return mustLeaveKeyToExpire() && holders.runningActivities().isEmpty();
    }
}
