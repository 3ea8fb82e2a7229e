package io.redislock.reactor.internal.waiting;

import io.redislock.LockListener;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.tracing.CallerTracingContext;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * One call that acquires a lock. This class holds the request, and reports the outcome to the subscriber and the
 * listeners. The state for waiting is in {@link Waiter}, which is a subclass so that each call needs only one object.
 *
 * <p>A call ends through exactly one of {@link #signalAcquired}, {@link #signalNotAcquired}, {@link #signalUnavailable}
 * and {@link #reportAbandoned}. These methods must be called without holding the monitor of the key's
 * {@link LockEntry}.
 */
abstract class AcquireCall {

    final LeaseServices leaseServices;
    final LockOptions options;
    final long startNanos;
    final WaitEnvironment environment;
    private final LockKey key;
    private final boolean emptyWhenBusy;
    private @Nullable CoreSubscriber<? super HeldLease> subscriber;
    private boolean nested;
    private volatile @Nullable List<Object> usingWhens;
    private boolean leaderCandidate;
    private AdmissionControl.@Nullable PendingCallCategory admissionSlot;
    private @Nullable Runnable waitingCallback;
    private volatile @Nullable Disposable onCancel;
    private volatile boolean cancelled;
    volatile @Nullable GrantAwaitingReplicas grantAwaitingReplicas;
    private long attempts;
    private boolean hasWaited;
    /**
     * The pending notifications for the listeners, or null if there are none. Changed only under this object's monitor.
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
     * Adds a task, such as a check for deadlocks, to run when this call begins to wait. Add it before subscribing. The
     * task also runs when the call gives up on a busy key, because retrying the call in a loop can deadlock just as
     * waiting can.
     */
    public void addWaitingCallback(Runnable task) {
        Runnable later = waitingCallback;
        waitingCallback = later == null ? task : () -> {
            task.run();
            later.run();
        };
    }

    /** A cancelled call signals nothing, so this is how others learn of its end. */
    public void disposeOnCancel(Disposable disposable) {
        onCancel = disposable;
        if (cancelled) {
            disposable.dispose();
        }
    }

    /** Ends the call as busy, in place of {@link LockTable#acquire}. */
    public Mono<HeldLease> reportBusy() {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super HeldLease> actual) {
                actual.onSubscribe(Operators.emptySubscription());
                subscriber = actual;
                countAttempt();
                recordBusyAttemptForListeners(false);
                signalNotAcquired(null, null, false);
            }
        };
    }

    /**
     * Signals an error and returns false if the call is refused.
     *
     * @param despiteOutage whether to admit the call even if Redis is known to be unreachable
     */
    boolean tryAdmit(CoreSubscriber<? super HeldLease> actual, CallContext call, int waitersAhead,
            boolean despiteOutage) {
        subscriber = actual;
        nested = call.isInsideRunningWork();
        findUsingWhensIfDue();
        leaderCandidate = call.isForLeaderTerm();
        AdmissionControl admission = environment.admission();
        try {
            admissionSlot = !despiteOutage ? admission.admit(key, options, admissionOrigin(), waitersAhead)
                    : admission.admitDespiteOutage(key, options, admissionOrigin(), waitersAhead,
                            AdmissionControl.categoryBehind(waitersAhead));
            return true;
        } catch (StoreFailure refusal) {
            signalUnavailable(refusal);
            return false;
        }
    }

    void cancel() {
        cancelled = true;
        Disposable dependent = onCancel;
        if (dependent != null) {
            dependent.dispose();
        }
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

    boolean isLeaderCandidate() {
        return leaderCandidate;
    }

    /** The drain still accepts a call from running work. It rejects none before {@link #findUsingWhens}. */
    boolean isRejectedByClosing() {
        ShutdownPhaseTracker shutdown = environment.shutdown();
        List<Object> around = usingWhens;
        return shutdown.mustRejectAcquisition(nested)
                && (shutdown.isClosed() || around != null && !shutdown.usingWhens().tryAdmit(around));
    }

    /** Walks the application's subscribers, so it must be called outside the monitor of the key. */
    void findUsingWhens() {
        if (!nested) {
            usingWhens = environment.shutdown().usingWhens().findAround(subscriberContext(), subscriber());
        }
    }

    /** Returns false if the locks are open, or the search is not needed. */
    boolean findUsingWhensIfDue() {
        boolean due = usingWhens == null && !nested && environment.shutdown().mustRejectAcquisition(false);
        if (due) {
            findUsingWhens();
        }
        return due;
    }

    boolean isCancelled() {
        return cancelled;
    }

    public Duration timeWaited() {
        return Duration.ofNanos(environment.nowNanos() - startNanos);
    }

    IllegalStateException incompatibleKindError() {
        return new IllegalStateException("The key " + WireText.shown(key.name())
                + (options.permits().isPresent() ? " has no permits: it is held as an ordinary lock or a read lock"
                        : " cannot be locked: it is held with permits") + ". Give a semaphore a key of its own");
    }

    // ---- attempts, counted under the monitor of the key -----------------------------------------------------------

    void countAttempt() {
        attempts++;
    }

    boolean hasWaited() {
        return hasWaited;
    }

    /**
     * Queues a notification for the listeners. The thread that delivers this call's result runs the queued
     * notifications first, so that listeners hear of the attempts before the result.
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
     * Unlike the other signals, this one stays on the event loop even when the loop is overloaded, because renewal does
     * not start until the subscriber has the lease.
     */
    void signalAcquired(HeldLease lease) {
        environment.signals().runOffTimerThread(bindToCallerTrace(() -> {
            flushBusyReports();
            listener().acquired(options.name(), key.name(), timeWaited(), attempts);
            // Once begin() has run, the listeners may hear of a loss, so they are told of the acquisition first.
            lease.begin(subscriberContext());
            releaseSlotAndReportWaitEnded();
            subscriber().onNext(lease);
            subscriber().onComplete();
        }));
    }

    /**
     * Ends the call because the key stayed busy.
     *
     * @param holderRemaining the time left on the holder's lease, or {@code null} if it has no expiry or is not known
     * @param heldHereFor how long a holder in this process has had the lock, or {@code null} if the holder is elsewhere
     */
    void signalNotAcquired(@Nullable Duration holderRemaining, @Nullable Duration heldHereFor, boolean neverExpires) {
        dispatchSignal(() -> {
            // A key without an expiry may be application data. The exception says so, but the hint is also logged,
            // because an HTTP 409 response or a skipped job does not show the exception's message.
            if (neverExpires) {
                warnOfKeyWithoutExpiry();
            }
            listener().notAcquired(options.name(), key.name(), timeWaited(), attempts);
            releaseSlotAndReportWaitEnded();
            if (emptyWhenBusy) {
                subscriber().onComplete();
            } else if (neverExpires && environment.store().mayHoldData()) {
                subscriber().onError(LockNotAcquiredException.neverExpiring(key.name(), attempts, timeWaited()));
            } else {
                subscriber().onError(LockNotAcquiredException.limitedBy(key.name(), attempts, timeWaited(),
                        holderRemaining, heldHereFor, options));
            }
        });
    }

    void warnOfKeyWithoutExpiry() {
        if (environment.store().mayHoldData() && environment.dataKeyWarningLimit().tryAcquire(key.name())) {
            LOCK_LOG.warn("{}",
                    LockNotAcquiredException.neverExpiring(key.name(), attempts, timeWaited()).getMessage());
        }
    }

    void signalUnavailable(Throwable reason) {
        Throwable failure = Unavailable.unavailable(key, reason);
        dispatchSignal(() -> {
            // A failure of Redis starts an outage, which lasts until a command of this kind succeeds. Without a cause,
            // as after the library's own timeout, Redis normally just has to reply again, even with "busy". But a cause
            // may be an error reply such as "out of memory". Redis then rejects writes but can still reply "busy", so
            // only a successful write proves that it has recovered.
            CallKind kind = reason.getCause() == null ? CallKind.ATTEMPT : CallKind.WRITE;
            environment.listener().outages().onFailure(kind, key.name(), reason);
            if (failure instanceof LockUnavailableException unavailable) {
                listener().unavailable(options.name(), key.name(), timeWaited(), unavailable);
            }
            releaseSlotAndReportWaitEnded();
            detachSubscriber().onError(failure);
        });
    }

    void reportAbandoned() {
        dispatchSignal(() -> {
            listener().abandoned(options.name(), key.name(), timeWaited());
            releaseSlotAndReportWaitEnded();
            detachSubscriber();
        });
    }

    private void dispatchSignal(Runnable outcome) {
        environment.signals().runHereOrOffload(key, bindToCallerTrace(() -> {
            flushBusyReports();
            outcome.run();
        }));
    }

    /**
     * Another call often triggers the signal, for example by releasing the lock. The listeners must not run in that
     * call's trace.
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
        return environment.listener();
    }

    /**
     * Keeps only the subscriber's context. This call's last attempt may stay in memory for as long as a connection
     * hangs, and would otherwise keep the caller's whole pipeline there too.
     */
    private CoreSubscriber<? super HeldLease> detachSubscriber() {
        CoreSubscriber<? super HeldLease> detached = subscriber();
        Context context = detached.currentContext();
        subscriber = new BaseSubscriber<HeldLease>() {

            @Override
            public Context currentContext() {
                return context;
            }
        };
        return detached;
    }

    private CoreSubscriber<? super HeldLease> subscriber() {
        return Objects.requireNonNull(subscriber, "subscribed to");
    }
}
