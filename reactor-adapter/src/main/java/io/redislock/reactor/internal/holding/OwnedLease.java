package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.Lease;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * What is known of a lease of this process: its key, its state, its age, and the calls that use it. It sends nothing
 * and sets no timer; {@link HeldLease} adds that. The two are one object, to keep a held lock small.
 *
 * <p>To its holders a revoked lock is lost, but the {@link Lease} goes on, because a commit can outlast the expiry:
 * <pre>
 *   function, coroutine, transaction   revoked -- cancelled, still renewed -- has ended: released
 *   plain publisher, handle            revoked -- no longer renewed ---------------------- expires
 * </pre>
 */
public abstract class OwnedLease {

    /** The loss that a revocation is reported as. A constant of its own would break exhaustive switches. */
    static final LockLoss REVOKED = LockLoss.MAX_HOLD_REACHED;

    private final Time clock;
    private final OwnedKey owned;
    private final Lease lease;
    private final long fencingToken;
    private final ReentrantHolders holders;
    private long startNanos;
    private volatile ContextView context = Context.empty();
    /** Guarded by this object's monitor. */
    private boolean withheld;
    private volatile boolean revoked;

    OwnedLease(Time clock, Closing closing, OwnedKey owned, Validity validity, long fencingToken, boolean withheld) {
        this.clock = clock;
        this.owned = owned;
        this.fencingToken = fencingToken;
        this.withheld = withheld;
        this.startNanos = clock.nanoTime();
        this.lease = new Lease(clock, validity, this::onLoss);
        this.holders = new ReentrantHolders(closing);
    }

    /** Called once, on the thread that finds the loss, which may be any caller's. */
    abstract void onLoss(LockLoss reason);

    /** The lease goes to the subscriber with this context. */
    void grantTo(ContextView subscriber) {
        context = subscriber;
        holders.grantTo(subscriber);
    }

    /** That of the subscriber that acquired the lock, for commands without a subscriber. */
    Context context() {
        return Context.of(context);
    }

    Time clock() {
        return clock;
    }

    public OwnedKey owned() {
        return owned;
    }

    public String key() {
        return owned.key().name();
    }

    public LockOptions options() {
        return owned.options();
    }

    public Sharing sharing() {
        return owned.key().sharing();
    }

    /** {@link io.redislock.internal.protocol.AcquireReply#NO_FENCING_TOKEN} when it has none. */
    public long fencingToken() {
        return fencingToken;
    }

    public Lease lease() {
        return lease;
    }

    public ReentrantHolders holders() {
        return holders;
    }

    /** How long it has been held. */
    public Duration heldFor() {
        return Duration.ofNanos(clock.nanoTime() - startNanos);
    }

    /** The replicas have it, and the holder's time begins. Returns false when it was lost before. */
    public synchronized boolean acknowledge() {
        startNanos = clock.nanoTime();
        withheld = !lease.isHeld();
        return !withheld;
    }

    /** Whether replicas have yet to acknowledge it. It was never reported as acquired, so its end is not either. */
    public boolean isWithheld() {
        if (!RequiredReplicas.any(options())) {
            return false;
        }
        synchronized (this) {
            return withheld;
        }
    }

    /** Returns false when the lease has ended, or was revoked before. */
    synchronized boolean markRevoked() {
        if (revoked || !lease.isHeld()) {
            return false;
        }
        holders.revoke();
        revoked = true;
        return true;
    }

    public boolean isRevoked() {
        return revoked;
    }

    /** Waits for a revocation that has just found the lease held, so that only one end is reported. */
    synchronized boolean wasRevokedBeforeItsEnd() {
        return revoked;
    }

    /** Whether revoked work may still be running, so that a release must not delete the key. */
    boolean isLeftToExpire() {
        return revoked && !holders.hasRevokedWorkStopped() || holders.mayOutlastRevocation();
    }

    /** Whether it was revoked, and nothing runs that would signal its end. Its release may be stuck behind the work. */
    boolean isAbandoned() {
        return isLeftToExpire() && holders.activities().isEmpty();
    }
}
