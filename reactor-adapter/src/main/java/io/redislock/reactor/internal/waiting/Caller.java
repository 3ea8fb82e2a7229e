package io.redislock.reactor.internal.waiting;

import io.redislock.LockListener;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.Sharing;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.Leases;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.store.Outages.Call;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.CallerTrace;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.util.context.Context;

/**
 * One call for a lock, as its subscriber and the listeners see it: what it asks for, and how it is told the outcome.
 * Exactly one of {@link #granted}, {@link #notAcquired}, {@link #unavailable} and {@link #abandoned} is called, outside
 * the monitor of the key. How the call waits is in {@link Waiter}, a subclass so that each call is a single object.
 */
abstract class Caller {

    private static final Log LOG = Log.of("io.redislock.reactor.RedisLock");

    final Leases leases;
    final LockOptions options;
    final long startNanos;
    final WaitEnvironment environment;
    private final LockKey key;
    private final boolean emptyWhenBusy;
    private @Nullable CoreSubscriber<? super HeldLease> subscriber;
    private boolean nested;
    private boolean candidate;
    private Admission.@Nullable Slot slot;
    private @Nullable Runnable whenWaiting;
    private volatile boolean cancelled;
    /** Present once the call has a lease that replicas have yet to acknowledge. */
    volatile @Nullable ReplicatedGrant grant;
    private long attempts;
    private boolean hasWaited;
    /** Busy attempts that the listeners have not heard of. Changed under this object's monitor. */
    private volatile @Nullable List<Runnable> unreported;

    Caller(Leases leases, WaitEnvironment environment, LockKey key, LockOptions options, boolean emptyWhenBusy) {
        this.leases = leases;
        this.environment = environment;
        this.key = key;
        this.options = options;
        this.emptyWhenBusy = emptyWhenBusy;
        this.startNanos = environment.now();
    }

    /**
     * Runs the task when the wait begins, and when the call ends as busy, because a decorator may then wait and retry.
     * To be set before subscribing.
     */
    public void whenWaiting(Runnable task) {
        whenWaiting = task;
    }

    /**
     * Takes the subscriber, and counts the call as pending. Returns false when it was refused, and has failed.
     *
     * @param waiting how many calls wait for this key already
     */
    boolean admit(CoreSubscriber<? super HeldLease> actual, int waiting) {
        subscriber = actual;
        CallContext call = CallContext.of(context());
        nested = call.isNested();
        candidate = call.isForTerm();
        try {
            slot = environment.admission().admit(key, options, origin(), waiting);
            return true;
        } catch (StoreFailure refusal) {
            unavailable(refusal);
            return false;
        }
    }

    void cancel() {
        cancelled = true;
        ReplicatedGrant withheld = grant;
        if (withheld != null) {
            withheld.cancel();
        }
    }

    // ---- the request ----------------------------------------------------------------------------------------------

    public LockKey key() {
        return key;
    }

    Sharing sharing() {
        return key.sharing();
    }

    Context context() {
        return subscriber().currentContext();
    }

    Admission.Origin origin() {
        return Admission.Origin.ofAcquisition(nested || CallContext.of(context()).priority());
    }

    /** Whether it is a candidate for leader. */
    boolean isCandidate() {
        return candidate;
    }

    /** Whether closing has come too far for this caller to get a lock. */
    boolean isRefused() {
        return environment.closing().refusesLock(nested);
    }

    boolean isCancelled() {
        return cancelled;
    }

    public Duration waited() {
        return Duration.ofNanos(environment.now() - startNanos);
    }

    /** The error for a key that is in use as a kind that does not mix with this one. */
    IllegalStateException otherKind() {
        return new IllegalStateException("The key " + WireText.shown(key.name())
                + (options.permits().isPresent() ? " has no permits: it is held as an ordinary lock or a read lock"
                        : " cannot be locked: it is held with permits") + ". Give a semaphore a key of its own");
    }

    // ---- attempts, counted under the monitor of the key -----------------------------------------------------------

    void countAttempt() {
        attempts++;
    }

    /** Whether it has found the lock busy, and did not give up at once. */
    boolean hasWaited() {
        return hasWaited;
    }

    /** Records a busy attempt. The next signal reports it, so that no outcome can overtake it on another thread. */
    synchronized void recordBusy(boolean mayWait) {
        long attempt = attempts;
        boolean beginsToWait = mayWait && !hasWaited;
        hasWaited |= beginsToWait;
        List<Runnable> reports = unreported == null ? new ArrayList<>(1) : unreported;
        reports.add(() -> {
            listener().busyAttempt(options.name(), key.name(), attempt);
            if (beginsToWait) {
                listener().waiting(options.name(), key.name());
            }
            if (whenWaiting != null && (beginsToWait || !mayWait)) {
                whenWaiting.run();
            }
        });
        unreported = reports;
    }

    // ---- signals --------------------------------------------------------------------------------------------------

    void reportBusy() {
        signal(() -> { });
    }

    /** Stays on the event loop even if that is busy, because the lease is not renewed until the subscriber has it. */
    void granted(HeldLease lease) {
        environment.signals().signalPromptly(inOwnTrace(() -> {
            reportRecorded();
            listener().acquired(options.name(), key.name(), waited(), attempts);
            lease.begin(context()); // after the event, because the lease may be reported as lost from here on
            waitEnded();
            subscriber().onNext(lease);
            subscriber().onComplete();
        }));
    }

    /**
     * @param holderRemaining what is left of the holder's lease; {@code null} when it has no end or is not known
     * @param heldHereFor how long a holder in this process has had it; {@code null} when the holder is elsewhere
     * @param neverExpires whether the key is known to have no expiry
     */
    void notAcquired(@Nullable Duration holderRemaining, @Nullable Duration heldHereFor, boolean neverExpires) {
        signal(() -> {
            boolean mayBeData = neverExpires && environment.store().mayHoldData();
            // Logged too, because a 409 or a skipped job shows no message.
            if (mayBeData && environment.dataWarnings().allows(key.name())) {
                LOG.warn("{}", LockNotAcquiredException.neverExpiring(key.name(), attempts, waited()).getMessage());
            }
            listener().notAcquired(options.name(), key.name(), waited(), attempts);
            waitEnded();
            if (emptyWhenBusy) {
                subscriber().onComplete();
            } else if (mayBeData) {
                subscriber().onError(LockNotAcquiredException.neverExpiring(key.name(), attempts, waited()));
            } else {
                subscriber().onError(new LockNotAcquiredException(key.name(), attempts, waited(), holderRemaining,
                        heldHereFor));
            }
        });
    }

    void unavailable(Throwable reason) {
        Throwable failure = Unavailable.unavailable(key, reason);
        signal(() -> {
            Call kind = reason.getCause() == null ? Call.ATTEMPT : Call.WRITE; // a cause may be an error reply
            environment.signals().outages().failed(kind, key.name(), reason);
            if (failure instanceof LockUnavailableException unavailable) {
                listener().unavailable(options.name(), key.name(), waited(), unavailable);
            }
            waitEnded();
            subscriber().onError(failure);
        });
    }

    void abandoned() {
        signal(() -> {
            listener().abandoned(options.name(), key.name(), waited());
            waitEnded();
        });
    }

    private void signal(Runnable outcome) {
        environment.signals().signal(key, inOwnTrace(() -> {
            reportRecorded();
            outcome.run();
        }));
    }

    /** For the listeners: the event that ends a wait is often another caller's. */
    private Runnable inOwnTrace(Runnable signal) {
        return subscriber == null ? signal : CallerTrace.bound(context(), signal);
    }

    private void reportRecorded() {
        if (unreported == null) {
            return;
        }
        List<Runnable> reports;
        synchronized (this) {
            reports = unreported;
            unreported = null;
        }
        if (reports != null) {
            reports.forEach(Steps::run);
        }
    }

    private void waitEnded() {
        if (slot != null) {
            environment.admission().end(slot);
        }
        if (hasWaited) {
            listener().waitEnded(options.name(), key.name());
        }
    }

    private LockListener listener() {
        return environment.signals().listener();
    }

    private CoreSubscriber<? super HeldLease> subscriber() {
        return Objects.requireNonNull(subscriber, "subscribed to");
    }
}
