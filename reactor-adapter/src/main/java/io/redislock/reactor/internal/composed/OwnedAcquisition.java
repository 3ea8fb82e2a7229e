package io.redislock.reactor.internal.composed;

import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.ScopedCall;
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
 * Turns any acquisition into one that a {@link ScopedCall} can rely on: it either emits a guard whose release frees
 * all that was granted, or frees that itself. {@link Ownership} explains how it knows of the grants.
 */
public final class OwnedAcquisition extends Mono<OwnedLocks> {

    private final Mono<? extends RedisLock> acquisition;

    private OwnedAcquisition(Mono<? extends RedisLock> acquisition) {
        this.acquisition = Objects.requireNonNull(acquisition, "acquisition");
    }

    public static <T> ScopedCall<?, T> around(Mono<? extends RedisLock> acquisition,
            Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new ScopedCall<OwnedLocks, T>(new OwnedAcquisition(acquisition), owned -> owned, false,
                owned -> work.apply(owned.handle()));
    }

    @Override
    public void subscribe(CoreSubscriber<? super OwnedLocks> actual) {
        Owner owner = new Owner(actual);
        actual.onSubscribe(owner); // first, because an acquisition can be granted before it offers a subscription
        acquisition.subscribe(owner);
    }

    /** The first of a lock, an end and a cancel decides. Its subscriber takes a lock even after it has cancelled. */
    private static final class Owner extends Operators.DeferredSubscription implements CoreSubscriber<RedisLock> {

        private final CoreSubscriber<? super OwnedLocks> actual;
        private final Ownership ownership;
        private final AtomicBoolean decided = new AtomicBoolean();
        private final Context context;

        Owner(CoreSubscriber<? super OwnedLocks> actual) {
            this.actual = actual;
            this.ownership = new Ownership(actual.currentContext(), this::giveUp);
            this.context = ownership.in(actual.currentContext());
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            set(subscription);
        }

        @Override
        public void onNext(RedisLock emitted) {
            if (!decide()) {
                // It may be a handle that no engine has reported: a decorator's, or one that was acquired earlier.
                Mono.defer(emitted::release).subscribe(null, null, null, actual.currentContext());
                return;
            }
            WorkScope work = Objects.requireNonNull(CallContext.of(context).acquiringFor(), "around work");
            OwnedLocks locks = ownership.guard(emitted, work);
            try {
                locks.requireHeld();
            } catch (Throwable unusable) { // also whatever a decorator's handle throws
                releaseAll(emitted, Mono.error(unusable));
                return;
            }
            actual.onNext(locks);
            actual.onComplete();
        }

        @Override
        public void onError(Throwable failure) {
            if (decide()) {
                releaseAll(null, Mono.error(failure));
            }
        }

        @Override
        public void onComplete() {
            if (decide()) {
                releaseAll(null, Mono.empty());
            }
        }

        @Override
        public void cancel() {
            giveUp(Mono.never());
        }

        private void giveUp(Mono<?> outcome) {
            if (decide()) {
                try {
                    super.cancel();
                } finally {
                    releaseAll(null, outcome);
                }
            }
        }

        private boolean decide() {
            return decided.compareAndSet(false, true);
        }

        /** The outcome follows the release, so that a retry of the whole call finds the keys free. */
        private void releaseAll(@Nullable RedisLock emitted, Mono<?> outcome) {
            ownership.end(emitted).onErrorComplete().then(outcome.hide()) // then() would throw a fatal error
                    .subscribe(null, actual::onError, actual::onComplete, actual.currentContext());
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
