package io.redislock.reactor.internal.composed;

import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.GuardedWorkOperator;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/**
 * Wraps the {@code Mono} that acquires the locks for {@code RedisLock.usingWhen}, so that no lock can leak. A
 * {@link UsingWhenLocksToRelease} records every lock that the {@code Mono} acquires.
 *
 * <p>If the {@code Mono} fails, completes empty or is cancelled, this class releases the locks. Otherwise it emits them
 * as one {@link UsingWhenLockLossGuard}, which {@link GuardedWorkOperator} releases after the application's work.
 */
public final class LeakProofUsingWhenAcquisition extends Mono<UsingWhenLockLossGuard> {

    private final Mono<? extends RedisLock> acquisition;

    private LeakProofUsingWhenAcquisition(Mono<? extends RedisLock> acquisition) {
        this.acquisition = Objects.requireNonNull(acquisition, "acquisition");
    }

    public static <T> GuardedWorkOperator<?, T> createWorkOperator(Mono<? extends RedisLock> acquisition,
            Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new GuardedWorkOperator<UsingWhenLockLossGuard, T>(new LeakProofUsingWhenAcquisition(acquisition),
                guard -> guard, false, guard -> work.apply(guard.handle()));
    }

    @Override
    public void subscribe(CoreSubscriber<? super UsingWhenLockLossGuard> actual) {
        AcquisitionSubscriber subscriber = new AcquisitionSubscriber(actual);
        // Call onSubscribe before the acquisition starts, so that the subscriber can cancel from the beginning. The
        // application's Mono may acquire a lock even before it signals onSubscribe.
        actual.onSubscribe(subscriber);
        acquisition.subscribe(subscriber);
    }

    /**
     * Subscribes to the {@code Mono} that acquires the lock for {@code RedisLock.usingWhen}, and passes the lock
     * downstream. The lock's arrival can race with a cancellation, but the lock is released either way:
     * <ul>
     * <li>If the cancellation comes first, this class releases the lock.
     * <li>If the lock comes first, this class passes it on, and the downstream subscriber releases it even after
     *     cancelling.
     * </ul>
     */
    private static final class AcquisitionSubscriber extends Operators.DeferredSubscription
            implements CoreSubscriber<RedisLock> {

        private final CoreSubscriber<? super UsingWhenLockLossGuard> actual;
        private final UsingWhenLocksToRelease locksToRelease;
        private final AtomicBoolean outcomeClaimed = new AtomicBoolean();
        private final Context context;

        AcquisitionSubscriber(CoreSubscriber<? super UsingWhenLockLossGuard> actual) {
            this.actual = actual;
            this.locksToRelease = new UsingWhenLocksToRelease(actual.currentContext(),
                    this::abortAcquisitionThenSignal);
            this.context = locksToRelease.addToContext(actual.currentContext());
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            set(subscription);
        }

        @Override
        public void onNext(RedisLock emitted) {
            if (!tryClaimOutcome()) {
                // RedisLock.usingWhen has already been cancelled or has otherwise ended, and now the application's Mono
                // emits a lock. usingWhen releases the locks that the library granted to this subscription. But the
                // emitted object may be something else: the application's own wrapper around a lock, or a lock acquired
                // earlier. So release the emitted object here, or it could leak.
                Mono.defer(emitted::release).subscribe(null, null, null, actual.currentContext());
                return;
            }
            WorkScope work = Objects.requireNonNull(CallContext.of(context).acquiringScope(), "around work");
            UsingWhenLockLossGuard guard = locksToRelease.createGuard(emitted, work);
            try {
                guard.requireHeld();
            } catch (Throwable unusable) {
                // requireHeld() throws if any lock was lost, or if the emitted lock was released. It also calls the
                // application's decorators of RedisLock, which can throw anything, so catch Throwable.
                releaseAllThenSignal(emitted, Mono.error(unusable));
                return;
            }
            actual.onNext(guard);
            actual.onComplete();
        }

        @Override
        public void onError(Throwable failure) {
            if (tryClaimOutcome()) {
                releaseAllThenSignal(null, Mono.error(failure));
            }
        }

        @Override
        public void onComplete() {
            if (tryClaimOutcome()) {
                releaseAllThenSignal(null, Mono.empty());
            }
        }

        @Override
        public void cancel() {
            abortAcquisitionThenSignal(Mono.never());
        }

        private void abortAcquisitionThenSignal(Mono<?> outcome) {
            if (tryClaimOutcome()) {
                try {
                    super.cancel();
                } finally {
                    releaseAllThenSignal(null, outcome);
                }
            }
        }

        private boolean tryClaimOutcome() {
            return outcomeClaimed.compareAndSet(false, true);
        }

        /**
         * Releases all locks, and only then passes the outcome downstream, so that a retry of the whole call finds the
         * keys free.
         */
        private void releaseAllThenSignal(@Nullable RedisLock emitted, Mono<?> outcome) {
            // hide() keeps then() from evaluating a Mono.error inline. Inline, an error that Reactor treats as fatal,
            // such as a LinkageError, would be thrown and never reach the subscriber.
            locksToRelease.endAndReleaseAll(emitted).onErrorComplete().then(outcome.hide())
                    .subscribe(null, actual::onError, actual::onComplete, actual.currentContext());
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
