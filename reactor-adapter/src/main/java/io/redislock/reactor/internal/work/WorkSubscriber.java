package io.redislock.reactor.internal.work;

import io.redislock.internal.lease.WorkErrors;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.time.Log;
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
 * One subscription to a {@link ScopedCall}: acquires, runs the work, releases, and then signals the outcome.
 *
 * <p>Every call into the work (subscribe, request, cancel) counts in the {@link WorkScope}, so the lock is never
 * released under synchronous work. {@code usingWhen} cannot do this: it releases before it cancels, passes no cancel
 * on during its first request, and neither releases nor signals after a fatal error.
 *
 * <p>The monitor guards the fields only. No foreign code runs under it.
 */
final class WorkSubscriber<L, T> implements CoreSubscriber<T>, Subscription {

    private static final Log LOG = Log.of("io.redislock.reactor.RedisLock");

    private final CoreSubscriber<? super T> actual;
    private final Function<? super L, ? extends Publisher<? extends T>> work;
    private final boolean single;
    private final WorkScope scope;

    private @Nullable Subscription acquiring;
    private @Nullable Subscription working;
    /** Demand that came before the work was subscribed to. */
    private long requested;
    private @Nullable Guard lock;
    /** Does not change once there is a lock. */
    private boolean finishOnCancel;
    private volatile boolean cancelled;
    /** The outcome of the work is settled, and its further signals are ignored. */
    private volatile boolean done;
    private boolean signalled;
    private @Nullable T value;
    private @Nullable Throwable error;
    private @Nullable Thread completedOn;

    /** @param single whether the first value ends the work, and is held back until the release */
    WorkSubscriber(CoreSubscriber<? super T> actual, Function<? super L, ? extends Publisher<? extends T>> work,
            boolean single, boolean finishOnCancel) {
        this.actual = new CallerSignals<>(actual);
        this.work = work;
        this.single = single;
        this.finishOnCancel = finishOnCancel;
        this.scope = new WorkScope(actual.currentContext());
    }

    void start(Mono<L> acquisition, Function<L, Guard> guard) {
        actual.onSubscribe(this);
        acquisition.subscribe(new LockSubscriber(guard));
    }

    private void run(L acquired, Guard guard) {
        boolean wanted;
        synchronized (this) {
            lock = guard;
            finishOnCancel |= guard.asksToFinishOnCancel();
            acquiring = null;
            wanted = !cancelled;
            scope.begin(guard, this::release);
            if (finishOnCancel) {
                scope.markFinishOnCancel(); // under the monitor: the next cancel would release the enclosing locks
            }
        }
        if (!wanted) {
            abort(null);
            return;
        }
        callWork(() -> {
            scope.useGrants();
            // Before the work is called: a subscriber in the work would come first, and could delay the loss.
            guard.lost().subscribe(loss -> lost(held().errorFor(loss)), this::lost);
            Flux.<T>defer(() -> called(acquired)).contextWrite(scope::within).subscribe(this);
        });
    }

    private Guard held() {
        return Objects.requireNonNull(lock, "acquired");
    }

    private Flux<T> called(L acquired) {
        return !held().isAcquired() ? Flux.empty() : Flux.from(Objects.requireNonNull(work.apply(acquired), () ->
                "the work under the lock " + WireText.shown(held().key()) + " returned null instead of a publisher"));
    }

    private void callWork(Runnable call) {
        if (scope.enter()) {
            try {
                call.run();
            } catch (Throwable fatal) { // Reactor throws these instead of signalling them
                if (!abort(fatal)) {
                    Operators.onErrorDropped(fatal, currentContext());
                }
            } finally {
                scope.exit();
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
            upstream = working;
            requested = Operators.addCap(requested, n);
        }
        if (upstream != null) {
            callWork(() -> upstream.request(n));
        }
    }

    @Override
    public void cancel() {
        Guard held;
        Subscription waiting;
        synchronized (this) {
            if (cancelled || signalled) {
                return;
            }
            cancelled = true;
            held = lock;
            waiting = acquiring;
        }
        if (waiting != null) {
            waiting.cancel();
        } else if (held != null && finishOnCancel) {
            scope.enclosingLosses().takeUntilOther(held.lost()).subscribe(this::lost, this::lost);
            request(Long.MAX_VALUE);
        } else if (held != null) {
            abort(null);
        }
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        long demand;
        synchronized (this) {
            working = subscription;
            demand = requested;
        }
        if (done) {
            subscription.cancel();
        } else if (demand > 0) {
            callWork(() -> subscription.request(demand));
        }
    }

    @Override
    public void onNext(T next) {
        if (!single && !done && !cancelled) {
            actual.onNext(next);
        } else if (single && settle(next, null, Thread.currentThread())) {
            scope.exit();
        } else {
            Operators.onDiscard(next, currentContext());
        }
    }

    /** An error after the outcome is settled is the work's reaction to the cancel, such as an interrupt. */
    @Override
    public void onError(Throwable failure) {
        if (settle(null, failure, null)) {
            scope.exit();
        }
    }

    @Override
    public void onComplete() {
        if (!done && settle(null, null, Thread.currentThread())) {
            scope.exit();
        }
    }

    @Override
    public Context currentContext() {
        return actual.currentContext();
    }

    private synchronized boolean settle(@Nullable T result, @Nullable Throwable failure, @Nullable Thread completing) {
        if (done) {
            return false;
        }
        value = result;
        error = failure;
        completedOn = completing;
        done = true;
        return true;
    }

    /** Cancels the work. Returns false when its outcome was settled before. */
    private boolean abort(@Nullable Throwable reason) {
        scope.holdEnclosing();
        if (!settle(null, reason, null)) {
            return false;
        }
        Subscription upstream = working;
        if (upstream != null) {
            callWork(upstream::cancel);
        }
        scope.exit();
        return true;
    }

    private void lost(Throwable loss) {
        abort(loss);
        if (scope.isRunning()) {
            signal(loss); // what still runs may never end, and must not keep the caller waiting
        }
    }

    private void release() {
        Guard held = held();
        Mono<Boolean> release = held.release();
        (completedOn == Thread.currentThread() ? WorkEnd.ON_THIS_THREAD.followedBy(release) : release)
                .subscribe(null, this::signal, () -> signal(held.lossError()), currentContext());
    }

    /** @param lockFailure replaces a result of the work, but not its error */
    private void signal(@Nullable Throwable lockFailure) {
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
                logUnawaited(lock.key(), error);
            }
        } else if (failure != null) {
            if (lock != null) {
                WorkErrors.mark(failure);
            }
            actual.onError(failure);
        } else {
            if (value != null) {
                actual.onNext(value);
            }
            actual.onComplete();
        }
    }

    static void logUnawaited(String key, Throwable failure) {
        LOG.warn("The work under the lock " + WireText.shown(key) + " failed after its call was cancelled", failure);
    }

    /** Takes the lock even after a cancel, so that it is released. */
    private final class LockSubscriber implements CoreSubscriber<L> {

        private final Context context = scope.acquiring(actual.currentContext());
        private final Function<L, Guard> guard;

        LockSubscriber(Function<L, Guard> guard) {
            this.guard = guard;
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            synchronized (WorkSubscriber.this) {
                acquiring = subscription;
            }
            if (cancelled) {
                subscription.cancel();
            } else {
                subscription.request(Long.MAX_VALUE);
            }
        }

        @Override
        public void onNext(L acquired) {
            run(acquired, guard.apply(acquired));
        }

        @Override
        public void onError(Throwable failure) {
            signal(failure);
        }

        @Override
        public void onComplete() {
            if (lock == null) {
                signal(null);
            }
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
