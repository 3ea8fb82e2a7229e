package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.ChainedSubscriber;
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

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * One subscription to a {@link GuardedWorkOperator}. It acquires the lock, and takes a publisher through the
 * {@link WorkProtocol}.
 *
 * <p>The work may run synchronously inside {@code subscribe}, {@code request} or {@code cancel}, and the lock must stay
 * held until that method returns. The {@link WorkScope} therefore counts each of them as running work.
 *
 * <p>Reactor's {@code usingWhen} cannot be used instead:
 * <ul>
 * <li>On a cancel, it releases the lock before it cancels the work.
 * <li>It cannot cancel work that emits synchronously, because it holds a cancel back until its first {@code request} to
 *     the work has returned.
 * <li>After a fatal error, such as a {@code LinkageError}, it neither releases the lock nor signals the caller.
 * </ul>
 *
 * <p>The monitor also orders the start of the work and a cancel, which could otherwise release the outer locks, or end
 * a transaction, before the scope has made them wait for finishing work. The application's code never runs under it.
 */
final class WorkSubscriber<L, T> extends ChainedSubscriber<T> implements Subscription {

    private final Function<? super L, ? extends Publisher<? extends T>> work;
    private final boolean singleValued;
    /** Whether the work has one result. So has a suspending method, although its value does not end its work. */
    private final boolean singleResult;
    private final LockOptions options;
    private final WorkScope scope;

    @GuardedBy("this")
    private @Nullable Subscription acquisitionSubscription;
    /**
     * Set once, under the monitor. An abort reads it after it has settled the outcome, so either the abort finds the
     * subscription, or {@link #onSubscribe} finds the outcome settled.
     */
    private @Nullable Subscription workSubscription;
    @GuardedBy("this")
    private long requested;
    // This field is set under the monitor when the lock arrives, and never changes afterwards. Code that reads it
    // without the monitor runs after the acquisition's signal, or has seen it under the monitor.
    private @Nullable WorkProtocol protocol;
    private volatile boolean cancelled;
    /** Whether the work has ended or was aborted, so that its further signals are ignored. */
    private volatile boolean outcomeSettled;
    @GuardedBy("this")
    private boolean signalled;
    // These two fields are set once, under the monitor, together with outcomeSettled. They are read only after that,
    // or if no lock was acquired, so reading them needs no monitor.
    private @Nullable T value;
    private @Nullable Throwable error;

    /**
     * Creates the subscriber.
     *
     * @param singleValued whether the work is a {@code Mono}, which counts as finished as soon as it emits its value.
     *     The caller gets that value only after the release.
     */
    WorkSubscriber(CoreSubscriber<? super T> actual, Function<? super L, ? extends Publisher<? extends T>> work,
            boolean singleValued, LockOptions options) {
        super(new ThreadLocalRestoringSubscriber<>(actual));
        this.work = work;
        this.singleValued = singleValued;
        this.singleResult = singleValued || CallContext.hasSingleResult(actual.currentContext());
        this.options = options;
        this.scope = new WorkScope(actual.currentContext());
        scope.setSubscriber(actual);
    }

    void start(Mono<L> acquisition, Function<L, LockProtectingWork> guardFactory) {
        actual.onSubscribe(this);
        acquisition.subscribe(new AcquiredLockSubscriber(guardFactory));
    }

    private void startWork(L acquired, LockProtectingWork guard) {
        WorkProtocol steps = new WorkProtocol(scope, guard, options, currentContext());
        boolean wanted;
        synchronized (this) {
            protocol = steps;
            acquisitionSubscription = null;
            wanted = !cancelled;
            steps.begin(() -> cancelled, this::signalOutcomeOnce);
        }
        if (!wanted) {
            tryAbortWork(null);
            return;
        }
        runCountedAsRunningWork(() -> {
            Mono<?> cancelInTransit = steps.joinRequest(singleResult);
            if (cancelInTransit == null) {
                subscribeToWork(acquired);
            } else {
                cancelInTransit.subscribe(arrived -> runCountedAsRunningWork(() -> subscribeToWork(acquired)));
            }
        });
    }

    private void subscribeToWork(L acquired) {
        if (cancelled && requireProtocol().mayBeReprieved()) {
            tryAbortWork(null); // A reprieve is only for work that has begun.
        } else if (!outcomeSettled) {
            requireProtocol().markInUseAndWatch(this::abortWorkAndSignalLoss);
            Flux.<T>defer(() -> createWorkPublisher(acquired)).contextWrite(scope::contextForWork).subscribe(this);
        }
    }

    private WorkProtocol requireProtocol() {
        return Objects.requireNonNull(protocol, "acquired");
    }

    private Flux<T> createWorkPublisher(L acquired) {
        requireProtocol().requireHeld();
        return Flux.from(Objects.requireNonNull(work.apply(acquired), () -> "the work under the lock "
                + WireText.shown(requireProtocol().lock().key()) + " returned null instead of a publisher"));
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
            scope.setSubscriber(null);
            held = protocol == null ? null : protocol.lock();
            waiting = acquisitionSubscription;
        }
        if (waiting != null) {
            waiting.cancel();
        } else if (held != null) {
            finishOrAbortWork(held);
        }
    }

    private void finishOrAbortWork(LockProtectingWork held) {
        Flux<? extends Throwable> stop = requireProtocol().tryIgnoreCancel();
        if (stop == null) {
            tryAbortWork(null);
        } else {
            scope.onCancelIgnored();
            stop.takeUntilOther(held.lost()).subscribe(this::abortWorkAndSignalLoss, this::abortWorkAndSignalLoss);
            request(Long.MAX_VALUE);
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
            if (singleResult) {
                EnclosingRequest.announce(currentContext(), next);
            }
            actual.onNext(next);
        } else if (singleValued && trySettleOutcome(next, null)) {
            requireProtocol().end(WorkEnd.ON_THIS_THREAD);
        } else {
            EnclosingRequest.discard(currentContext(), next, !singleResult);
        }
    }

    /**
     * Ignores an error that follows an abort, because it is only the work's reaction to the cancel, such as an
     * {@code InterruptedException}.
     */
    @Override
    public void onError(Throwable failure) {
        if (trySettleOutcome(null, failure)) {
            requireProtocol().end(null);
        }
    }

    @Override
    public void onComplete() {
        if (!outcomeSettled && trySettleOutcome(null, null)) {
            requireProtocol().end(WorkEnd.ON_THIS_THREAD);
        }
    }

    private synchronized boolean trySettleOutcome(@Nullable T result, @Nullable Throwable failure) {
        if (outcomeSettled) {
            return false;
        }
        value = result;
        error = failure;
        outcomeSettled = true;
        return true;
    }

    /** Returns false if the work had already ended or been aborted. */
    private boolean tryAbortWork(@Nullable Throwable reason) {
        scope.deferReleaseOfEnclosingLocks();
        if (!trySettleOutcome(null, reason)) {
            return false;
        }
        scope.cancelWork(() -> {
            Subscription upstream = workSubscription;
            if (upstream != null) {
                runCountedAsRunningWork(upstream::cancel);
            }
        });
        requireProtocol().end(null);
        return true;
    }

    private void abortWorkAndSignalLoss(Throwable loss) {
        tryAbortWork(loss);
        if (scope.isRunning()) {
            // The error normally follows the release, but that waits for work that may never stop. So report the loss
            // now.
            signalOutcomeOnce(loss);
        }
    }

    /** @param lockFailure an error from acquiring, losing or releasing the lock */
    private void signalOutcomeOnce(@Nullable Throwable lockFailure) {
        WorkProtocol steps = protocol;
        Throwable failure = steps == null ? lockFailure : steps.conclude(error, lockFailure);
        synchronized (this) {
            if (signalled) {
                return;
            }
            signalled = true;
            scope.setSubscriber(null);
        }
        if (cancelled || failure != null) {
            EnclosingRequest.discard(currentContext(), value, false);
        }
        if (cancelled) {
            if (error != null && requireProtocol().finishesOnCancel()) {
                logFailureAfterCancel(requireProtocol().lock().key(), error);
            }
        } else if (failure != null) {
            actual.onError(failure);
        } else {
            if (value != null) {
                EnclosingRequest.announce(currentContext(), value);
                actual.onNext(value);
            }
            actual.onComplete();
        }
    }

    static void logFailureAfterCancel(String key, Throwable failure) {
        LOCK_LOG.warn("The work under the lock " + WireText.shown(key) + " failed after its call was cancelled",
                failure);
    }

    /** Accepts a lock that arrives even after a cancel, so that the lock is released. */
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
            if (protocol == null) {
                signalOutcomeOnce(null);
            }
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
