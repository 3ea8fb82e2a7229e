package io.redislock.reactor.internal.waiting;

import io.redislock.LockListener;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.tracing.CallerTracingContext;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.util.context.Context;

/**
 * One call that acquires a lock. This class holds what the call requests, and reports the outcome to the call's
 * subscriber and to the lock listeners. The state for waiting on a busy lock is in {@link Waiter}, which is a subclass
 * so that each call needs only one object.
 *
 * <p>A call ends through exactly one of {@link #signalAcquired}, {@link #signalNotAcquired}, {@link #signalUnavailable}
 * and {@link #reportAbandoned}. These methods must be called without holding the monitor of the key's
 * {@link LockEntry}.
 */
abstract class AcquireCall {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");

    final LeaseServices leaseServices;
    final LockOptions options;
    final long startNanos;
    final WaitEnvironment environment;
    private final LockKey key;
    private final boolean emptyWhenBusy;
    private @Nullable CoreSubscriber<? super HeldLease> subscriber;
    private boolean nested;
    private boolean leaderCandidate;
    private AdmissionControl.@Nullable PendingCallCategory admissionSlot;
    private @Nullable Runnable waitingCallback;
    private volatile boolean cancelled;
    /** The lease that is withheld from this call until replicas acknowledge it. Null until there is such a lease. */
    volatile @Nullable GrantAwaitingReplicas grantAwaitingReplicas;
    private long attempts;
    private boolean hasWaited;
    /**
     * Tasks that have yet to run, each of which tells the listener about one attempt that found the key busy. The field
     * is {@code null} if there are none. Changed only under this object's monitor.
     */
    private volatile @Nullable List<Runnable> unreportedBusyAttempts;

    AcquireCall(LeaseServices leaseServices, WaitEnvironment environment, LockKey key, LockOptions options,
            boolean emptyWhenBusy) {
        this.leaseServices = leaseServices;
        this.environment = environment;
        this.key = key;
        this.options = options;
        this.emptyWhenBusy = emptyWhenBusy;
        this.startNanos = environment.nowNanos();
    }

    /**
     * Sets a task to run when this call begins to wait for a busy key, for example a check for deadlocks. Set the task
     * before subscribing.
     *
     * <p>The task also runs when the call gives up on a busy key. The application may then retry the call in a loop,
     * which can deadlock just as waiting can.
     */
    public void setWaitingCallback(Runnable task) {
        waitingCallback = task;
    }

    /**
     * Stores the subscriber, and counts this call against the limit on unfinished calls. If that limit refuses the
     * call, or Redis is known to be unreachable, this method signals an error to the subscriber and returns false.
     *
     * @param waitersAhead the number of calls that already wait for the key
     */
    boolean tryAdmit(CoreSubscriber<? super HeldLease> actual, int waitersAhead) {
        subscriber = actual;
        CallContext call = CallContext.of(subscriberContext());
        nested = call.isInsideRunningWork();
        leaderCandidate = call.isForLeaderTerm();
        try {
            admissionSlot = environment.admission().admit(key, options, admissionOrigin(), waitersAhead);
            return true;
        } catch (StoreFailure refusal) {
            signalUnavailable(refusal);
            return false;
        }
    }

    void cancel() {
        cancelled = true;
        GrantAwaitingReplicas withheld = grantAwaitingReplicas;
        if (withheld != null) {
            withheld.cancelAndRelease();
        }
    }

    // ---- the request ----------------------------------------------------------------------------------------------

    public LockKey key() {
        return key;
    }

    SharingMode sharing() {
        return key.sharing();
    }

    Context subscriberContext() {
        return subscriber().currentContext();
    }

    AdmissionControl.CallOrigin admissionOrigin() {
        return AdmissionControl.CallOrigin.ofAcquisition(nested
                || CallContext.of(subscriberContext()).hasAdmissionPriority());
    }

    /** Returns whether this call acquires the lock for a candidate in a leader election. */
    boolean isLeaderCandidate() {
        return leaderCandidate;
    }

    /**
     * Returns whether this call must fail because the {@code ReactiveRedisLocks} instance is closing. In the first
     * phase of closing, work that already runs under a lock may finish, so calls from such work are not rejected yet.
     */
    boolean isRejectedByClosing() {
        return environment.shutdown().mustRejectAcquisition(nested);
    }

    boolean isCancelled() {
        return cancelled;
    }

    public Duration timeWaited() {
        return Duration.ofNanos(environment.nowNanos() - startNanos);
    }

    /**
     * Returns the error for using one key both as a semaphore and as an ordinary lock or read lock.
     */
    IllegalStateException incompatibleKindError() {
        return new IllegalStateException("The key " + WireText.shown(key.name())
                + (options.permits().isPresent() ? " has no permits: it is held as an ordinary lock or a read lock"
                        : " cannot be locked: it is held with permits") + ". Give a semaphore a key of its own");
    }

    // ---- attempts, counted under the monitor of the key -----------------------------------------------------------

    void countAttempt() {
        attempts++;
    }

    /** Returns whether this call has found the lock busy and gone on to wait for it. */
    boolean hasWaited() {
        return hasWaited;
    }

    /**
     * Records that an attempt found the key busy, and queues a notification for the listeners. Whichever thread
     * delivers this call's result runs the queued notifications first, so that listeners hear of the attempts before
     * the result.
     */
    synchronized void recordBusyAttemptForListeners(boolean mayWait) {
        long attempt = attempts;
        boolean beginsToWait = mayWait && !hasWaited;
        hasWaited |= beginsToWait;
        List<Runnable> reports = unreportedBusyAttempts == null ? new ArrayList<>(1) : unreportedBusyAttempts;
        reports.add(() -> {
            listener().busyAttempt(options.name(), key.name(), attempt);
            if (beginsToWait) {
                listener().waiting(options.name(), key.name());
            }
            if (waitingCallback != null && (beginsToWait || !mayWait)) {
                waitingCallback.run();
            }
        });
        unreportedBusyAttempts = reports;
    }

    // ---- signals --------------------------------------------------------------------------------------------------

    void notifyListenersOfBusyAttempts() {
        dispatchSignal(() -> { });
    }

    /**
     * Emits the lease to the subscriber. Unlike the other signals, this one stays on the event loop even when the loop
     * is overloaded, because renewal of the lease does not start until the subscriber has it.
     */
    void signalAcquired(HeldLease lease) {
        environment.signals().runOffTimerThread(bindToCallerTrace(() -> {
            flushBusyReports();
            listener().acquired(options.name(), key.name(), timeWaited(), attempts);
            // Once begin() has run, the listeners may be told that the lease is lost. So it must come after the call
            // above, which tells them that the lease was acquired.
            lease.begin(subscriberContext());
            releaseSlotAndReportWaitEnded();
            subscriber().onNext(lease);
            subscriber().onComplete();
        }));
    }

    /**
     * Ends the call because the key stayed busy: completes empty or fails with a {@link LockNotAcquiredException}.
     *
     * @param holderRemaining the time left on the holder's lease, or {@code null} if it has no expiry or is not known
     * @param heldHereFor how long a holder in this process has had the lock, or {@code null} if the holder is elsewhere
     * @param neverExpires whether the key is known to have no expiry
     */
    void signalNotAcquired(@Nullable Duration holderRemaining, @Nullable Duration heldHereFor, boolean neverExpires) {
        dispatchSignal(() -> {
            boolean mayBeData = neverExpires && environment.store().mayHoldData();
            // A key without an expiry may be application data. The exception says so, but the hint is also logged,
            // because an HTTP 409 response or a skipped job does not show the exception's message.
            if (mayBeData && environment.dataKeyWarningLimit().tryAcquire(key.name())) {
                LOG.warn("{}", LockNotAcquiredException.neverExpiring(key.name(), attempts, timeWaited()).getMessage());
            }
            listener().notAcquired(options.name(), key.name(), timeWaited(), attempts);
            releaseSlotAndReportWaitEnded();
            if (emptyWhenBusy) {
                subscriber().onComplete();
            } else if (mayBeData) {
                subscriber().onError(LockNotAcquiredException.neverExpiring(key.name(), attempts, timeWaited()));
            } else {
                subscriber().onError(new LockNotAcquiredException(key.name(), attempts, timeWaited(), holderRemaining,
                        heldHereFor));
            }
        });
    }

    void signalUnavailable(Throwable reason) {
        Throwable failure = Unavailable.unavailable(key, reason);
        dispatchSignal(() -> {
            // If this call failed because of Redis, the library records an outage, which lasts until a later command
            // succeeds. Choose which kind of command must succeed:
            // - If getCause() is null, as after the library's own timeout, Redis normally just has to reply again. So
            //   an attempt to acquire a lock is enough, even if the reply is "busy".
            // - Otherwise the cause may be an error reply such as "out of memory". In that state, Redis rejects writes
            //   but can still reply "busy". So only a successful write proves that Redis has recovered.
            CallKind kind = reason.getCause() == null ? CallKind.ATTEMPT : CallKind.WRITE;
            environment.signals().outages().onFailure(kind, key.name(), reason);
            if (failure instanceof LockUnavailableException unavailable) {
                listener().unavailable(options.name(), key.name(), timeWaited(), unavailable);
            }
            releaseSlotAndReportWaitEnded();
            subscriber().onError(failure);
        });
    }

    void reportAbandoned() {
        dispatchSignal(() -> {
            listener().abandoned(options.name(), key.name(), timeWaited());
            releaseSlotAndReportWaitEnded();
        });
    }

    private void dispatchSignal(Runnable outcome) {
        environment.signals().runHereOrOffload(key, bindToCallerTrace(() -> {
            flushBusyReports();
            outcome.run();
        }));
    }

    /**
     * Wraps a task that notifies the subscriber or the listeners, so that the task runs in the tracing context of this
     * call. Another call often triggers the task, for example by releasing the lock. Without the wrapper, the listeners
     * would then run in that other call's trace.
     */
    private Runnable bindToCallerTrace(Runnable signal) {
        return subscriber == null ? signal : CallerTracingContext.bindToCallerTrace(subscriberContext(), signal);
    }

    private void flushBusyReports() {
        if (unreportedBusyAttempts == null) {
            return;
        }
        List<Runnable> reports;
        synchronized (this) {
            reports = unreportedBusyAttempts;
            unreportedBusyAttempts = null;
        }
        if (reports != null) {
            reports.forEach(Steps::run);
        }
    }

    private void releaseSlotAndReportWaitEnded() {
        if (admissionSlot != null) {
            environment.admission().releaseSlot(admissionSlot);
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
