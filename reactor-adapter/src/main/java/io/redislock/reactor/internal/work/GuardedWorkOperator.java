package io.redislock.reactor.internal.work;

import java.util.function.Function;
import org.reactivestreams.Publisher;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

/**
 * The operator that acquires a lock, runs work under it and releases it. A {@link WorkSubscriber} carries out these
 * steps for each subscription.
 *
 * @param <L> the type of the lock that the acquisition emits
 * @param <T> the type of the work's values
 * @param acquisition emits the lock; must not drop an acquired lock even after a cancel, because the lock would then
 *     not be released
 * @param guardFactory creates the {@link LockProtectingWork} through which the acquired lock is watched and released
 * @param finishOnCancel whether the work runs to its end although the subscriber has cancelled;
 *     {@link LockProtectingWork#shouldFinishOnCancel} can also turn this on
 * @param work creates the publisher that runs under the acquired lock
 */
public record GuardedWorkOperator<L, T>(Mono<L> acquisition, Function<L, LockProtectingWork> guardFactory,
        boolean finishOnCancel, Function<? super L, ? extends Publisher<? extends T>> work) {

    /**
     * Returns a {@code Flux} that emits the work's values as they come. It normally completes or fails only after the
     * release.
     */
    public Flux<T> toFlux() {
        return new AssemblyHookApplyingFlux<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                // The subscriber is serialized, because the error for a lost lock can arrive on another thread while a
                // value is being emitted.
                new WorkSubscriber<L, T>(Operators.serialize(actual), work, false, finishOnCancel)
                        .start(acquisition, guardFactory);
            }
        }.applyAssemblyHooks();
    }

    /**
     * Returns a {@code Mono} that emits the work's value after the lock has been released. If the lock was lost before
     * its release, the {@code Mono} fails with a {@code LockLostException} instead.
     */
    public Mono<T> toMono() {
        return new AssemblyHookApplyingMono<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                new WorkSubscriber<L, T>(actual, work, true, finishOnCancel).start(acquisition, guardFactory);
            }
        }.applyAssemblyHooks();
    }
}
