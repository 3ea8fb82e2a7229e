package io.redislock.reactor.internal.work;

import io.redislock.internal.lease.WorkErrorMarker;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/**
 * One subscription to a {@link GuardedWorkOperator}. It acquires the lock, runs the work (the application's publisher),
 * releases the lock, and then signals the outcome to the caller.
 *
 * <p>The work may run synchronously inside a call of {@code subscribe}, {@code request} or {@code cancel}. The lock
 * must stay held until such a call returns. A {@link WorkScope} therefore counts the calls in progress, and delays the
 * release until none is left.
 *
 * <p>Reactor's {@code usingWhen} cannot be used instead, for three reasons:
 * <ul>
 * <li>On a cancel, it releases the lock first, and only then cancels the work.
 * <li>It cannot cancel work that emits synchronously, because it holds a cancel back until its first {@code request} to
 *     the work has returned.
 * <li>After a fatal error, such as a {@code LinkageError}, it neither releases the lock nor signals the caller.
 * </ul>
 *
 * <p>This object's monitor guards only its fields. The application's code never runs under the monitor.
 */
final class WorkSubscriber<L, T> implements CoreSubscriber<T>, Subscription {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");

    private final CoreSubscriber<? super T> actual;
    private final Function<? super L, ? extends Publisher<? extends T>> work;
    private final boolean singleValued;
    private final WorkScope scope;

    private @Nullable Subscription acquisitionSubscription;
    private @Nullable Subscription workSubscription;
    /** The caller's demand so far, which is passed on to the work once the work has been subscribed to. */
    private long requested;
    private @Nullable LockProtectingWork lock;
    /**
     * Whether the work runs to its end although the caller has cancelled. The value does not change after the lock has
     * been acquired.
     */
    private boolean finishOnCancel;
    private volatile boolean cancelled;
    /** Whether the work has ended or was aborted, so that its outcome is fixed and its further signals are ignored. */
    private volatile boolean outcomeSettled;
    private boolean signalled;
    private @Nullable T value;
    private @Nullable Throwable error;
    /** The thread on which the work has succeeded; {@code null} if the work is running, has failed or was aborted. */
    private @Nullable Thread completedOn;

    /**
     * Creates the subscriber for one call that runs the application's publisher under a lock.
     *
     * @param singleValued whether that publisher is a {@code Mono}. If so, it counts as finished as soon as it emits
     *     its value, and the caller gets the value only after the lock has been released.
     */
    WorkSubscriber(CoreSubscriber<? super T> actual, Function<? super L, ? extends Publisher<? extends T>> work,
            boolean singleValued, boolean finishOnCancel) {
        this.actual = new ThreadLocalRestoringSubscriber<>(actual);
        this.work = work;
        this.singleValued = singleValued;
        this.finishOnCancel = finishOnCancel;
        this.scope = new WorkScope(actual.currentContext());
    }

    void start(Mono<L> acquisition, Function<L, LockProtectingWork> guardFactory) {
        actual.onSubscribe(this);
        acquisition.subscribe(new AcquiredLockSubscriber(guardFactory));
    }

    private void startWork(L acquired, LockProtectingWork guard) {
        boolean wanted;
        synchronized (this) {
            lock = guard;
            finishOnCancel |= guard.shouldFinishOnCancel();
            acquisitionSubscription = null;
            wanted = !cancelled;
            scope.begin(guard, this::releaseAndSignalOutcome);
            if (finishOnCancel) {
                // The work will continue after a cancel, so the locks of enclosing calls must stay held until it ends.
                // Record this inside the monitor, so that a concurrent cancel cannot release those locks first.
                scope.markFinishOnCancel();
            }
        }
        if (!wanted) {
            tryAbortWork(null);
            return;
        }
        runCountedAsRunningWork(() -> {
            scope.markLocksInUse();
            // Subscribe to the loss of the lock before the work is called. Otherwise a subscriber to lost() inside the
            // work would be notified first, and could delay the cancellation of the work.
            guard.lost().subscribe(loss -> abortWorkAndSignalLoss(requireProtectingLock().createLossError(loss)),
                    this::abortWorkAndSignalLoss);
            Flux.<T>defer(() -> createWorkPublisher(acquired)).contextWrite(scope::contextForWork).subscribe(this);
        });
    }

    private LockProtectingWork requireProtectingLock() {
        return Objects.requireNonNull(lock, "acquired");
    }

    private Flux<T> createWorkPublisher(L acquired) {
        return !requireProtectingLock().isAcquired() ? Flux.empty()
                : Flux.from(Objects.requireNonNull(work.apply(acquired),
                        () -> "the work under the lock " + WireText.shown(requireProtectingLock().key())
                                + " returned null instead of a publisher"));
    }

    private void runCountedAsRunningWork(Runnable call) {
        if (scope.tryEnterAndDeferRelease()) {
            try {
                call.run();
            } catch (Throwable fatal) {
                // Reactor throws fatal errors, such as a LinkageError, instead of passing them to onError.
                if (!tryAbortWork(fatal)) {
                    Operators.onErrorDropped(fatal, currentContext());
                }
            } finally {
                scope.exitAndReleaseIfLast();
            }
        }
    }

    @Override
    public void request(long n) {
        if (!Operators.validate(n)) {
            return;
        }
        Subscription upstream;
        synchronized (this) {
            upstream = workSubscription;
            requested = Operators.addCap(requested, n);
        }
        if (upstream != null) {
            runCountedAsRunningWork(() -> upstream.request(n));
        }
    }

    @Override
    public void cancel() {
        LockProtectingWork held;
        Subscription waiting;
        synchronized (this) {
            if (cancelled || signalled) {
                return;
            }
            cancelled = true;
            held = lock;
            waiting = acquisitionSubscription;
        }
        if (waiting != null) {
            waiting.cancel();
        } else if (held != null && finishOnCancel) {
            scope.enclosingLockLosses().takeUntilOther(held.lost())
                    .subscribe(this::abortWorkAndSignalLoss, this::abortWorkAndSignalLoss);
            request(Long.MAX_VALUE);
        } else if (held != null) {
            tryAbortWork(null);
        }
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        long demand;
        synchronized (this) {
            workSubscription = subscription;
            demand = requested;
        }
        if (outcomeSettled) {
            subscription.cancel();
        } else if (demand > 0) {
            runCountedAsRunningWork(() -> subscription.request(demand));
        }
    }

    @Override
    public void onNext(T next) {
        if (!singleValued && !outcomeSettled && !cancelled) {
            actual.onNext(next);
        } else if (singleValued && trySettleOutcome(next, null, Thread.currentThread())) {
            scope.exitAndReleaseIfLast();
        } else {
            Operators.onDiscard(next, currentContext());
        }
    }

    /**
     * Ends the work with its error. An error that arrives after the work was aborted is ignored, because it is only the
     * work's reaction to being cancelled, such as an {@code InterruptedException}.
     */
    @Override
    public void onError(Throwable failure) {
        if (trySettleOutcome(null, failure, null)) {
            scope.exitAndReleaseIfLast();
        }
    }

    @Override
    public void onComplete() {
        if (!outcomeSettled && trySettleOutcome(null, null, Thread.currentThread())) {
            scope.exitAndReleaseIfLast();
        }
    }

    @Override
    public Context currentContext() {
        return actual.currentContext();
    }

    private synchronized boolean trySettleOutcome(@Nullable T result, @Nullable Throwable failure,
            @Nullable Thread completing) {
        if (outcomeSettled) {
            return false;
        }
        value = result;
        error = failure;
        completedOn = completing;
        outcomeSettled = true;
        return true;
    }

    /**
     * Cancels the work, and records the given error, if any, as its outcome. Returns false if the work had already
     * ended or been aborted.
     */
    private boolean tryAbortWork(@Nullable Throwable reason) {
        scope.deferReleaseOfEnclosingLocks();
        if (!trySettleOutcome(null, reason, null)) {
            return false;
        }
        Subscription upstream = workSubscription;
        if (upstream != null) {
            runCountedAsRunningWork(upstream::cancel);
        }
        scope.exitAndReleaseIfLast();
        return true;
    }

    private void abortWorkAndSignalLoss(Throwable loss) {
        tryAbortWork(loss);
        if (scope.isRunning()) {
            // The caller normally gets its error after the release, which waits until the application's code has
            // stopped. That code is still running and may never stop, so report the lost lock now.
            signalOutcomeOnce(loss);
        }
    }

    private void releaseAndSignalOutcome() {
        LockProtectingWork held = requireProtectingLock();
        Mono<Boolean> release = held.release();
        (completedOn == Thread.currentThread() ? WorkEnd.ON_THIS_THREAD.followedBy(release) : release)
                .subscribe(null, this::signalOutcomeOnce, () -> signalOutcomeOnce(held.errorIfLost()),
                        currentContext());
    }

    /**
     * Signals the outcome of the call to the caller, unless it has been signalled before or the caller has cancelled.
     *
     * @param lockFailure the error from acquiring, losing or releasing the lock, if any; it is signalled in place of
     *     the work's result, but an error of the work takes precedence
     */
    private void signalOutcomeOnce(@Nullable Throwable lockFailure) {
        synchronized (this) {
            if (signalled) {
                return;
            }
            signalled = true;
        }
        Throwable failure = error == null ? lockFailure : error;
        if (cancelled || failure != null) {
            Operators.onDiscard(value, currentContext());
        }
        if (cancelled) {
            if (finishOnCancel && lock != null && error != null) {
                logFailureAfterCancel(lock.key(), error);
            }
        } else if (failure != null) {
            if (lock != null) {
                WorkErrorMarker.markAsFromWork(failure);
            }
            actual.onError(failure);
        } else {
            if (value != null) {
                actual.onNext(value);
            }
            actual.onComplete();
        }
    }

    static void logFailureAfterCancel(String key, Throwable failure) {
        LOG.warn("The work under the lock " + WireText.shown(key) + " failed after its call was cancelled", failure);
    }

    /**
     * Subscribes to the acquisition and starts the work. It accepts a lock that arrives even after the caller has
     * cancelled, so that the lock is released.
     */
    private final class AcquiredLockSubscriber implements CoreSubscriber<L> {

        private final Context context = scope.contextForAcquisition(actual.currentContext());
        private final Function<L, LockProtectingWork> guardFactory;

        AcquiredLockSubscriber(Function<L, LockProtectingWork> guardFactory) {
            this.guardFactory = guardFactory;
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            synchronized (WorkSubscriber.this) {
                acquisitionSubscription = subscription;
            }
            if (cancelled) {
                subscription.cancel();
            } else {
                subscription.request(Long.MAX_VALUE);
            }
        }

        @Override
        public void onNext(L acquired) {
            startWork(acquired, guardFactory.apply(acquired));
        }

        @Override
        public void onError(Throwable failure) {
            signalOutcomeOnce(failure);
        }

        @Override
        public void onComplete() {
            if (lock == null) {
                signalOutcomeOnce(null);
            }
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
