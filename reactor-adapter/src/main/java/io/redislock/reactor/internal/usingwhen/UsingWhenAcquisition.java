package io.redislock.reactor.internal.usingwhen;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.GuardedWorkOperator;
import io.redislock.reactor.internal.work.UpcomingWork;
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
 * Wraps the acquisition of {@code RedisLock.usingWhen}, so that no lock can leak.
 *
 * <p>If the acquisition fails, completes empty or is cancelled, this class releases the locks that its
 * {@link UsingWhenLocksToRelease} has recorded. If a usable lock arrives first, this class emits them as one
 * {@link UsingWhenLockLossGuard}, which {@link GuardedWorkOperator} releases even if it has cancelled meanwhile.
 */
public final class UsingWhenAcquisition extends Mono<UsingWhenLockLossGuard> {

    private final Mono<? extends RedisLock> acquisition;

    private UsingWhenAcquisition(Mono<? extends RedisLock> acquisition) {
        this.acquisition = Objects.requireNonNull(acquisition, "acquisition");
    }

    public static <T> GuardedWorkOperator<?, T> createWorkOperator(Mono<? extends RedisLock> acquisition,
            Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new GuardedWorkOperator<UsingWhenLockLossGuard, T>(new UsingWhenAcquisition(acquisition),
                guard -> guard, LockOptions.defaults(), guard -> work.apply(guard.handle()));
    }

    @Override
    public void subscribe(CoreSubscriber<? super UsingWhenLockLossGuard> actual) {
        AcquisitionSubscriber subscriber = new AcquisitionSubscriber(actual);
        // Call onSubscribe first, so that the subscriber can cancel from the beginning. The acquisition may acquire a
        // lock even before it signals onSubscribe.
        actual.onSubscribe(subscriber);
        acquisition.subscribe(subscriber);
    }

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
                // The call has ended, and releases the locks that it was granted. But the emitted lock may be the
                // application's own wrapper, or a lock acquired earlier, which would leak.
                Mono.defer(emitted::release).subscribe(null, null, null, actual.currentContext());
                return;
            }
            UpcomingWork work = Objects.requireNonNull(CallContext.of(context).acquiringScope(), "around work");
            UsingWhenLockLossGuard guard = locksToRelease.createGuard(emitted, work);
            try {
                guard.requireHeld();
            } catch (Throwable unusable) {
                // requireHeld() also calls the application's decorators of RedisLock, which can throw anything.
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

        /** The outcome follows the release, so that a retry of the whole call finds the keys free. */
        private void releaseAllThenSignal(@Nullable RedisLock emitted, Mono<?> outcome) {
            // Without hide(), then() would evaluate a Mono.error inline, and a fatal error such as a LinkageError would
            // be thrown instead of reaching the subscriber.
            locksToRelease.endAndReleaseAll(emitted).onErrorComplete().then(outcome.hide())
                    .subscribe(null, actual::onError, actual::onComplete, actual.currentContext());
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
