package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import java.util.function.Function;
import org.reactivestreams.Publisher;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

/**
 * Acquires a lock, runs work under it and releases it, with one {@link WorkSubscriber} for each subscription.
 *
 * @param acquisition must not drop an acquired lock even after a cancel, or the lock would not be released
 * @param options say what a cancel does to the work, as {@link LockProtectingWork#adjustToOwnOptions} can too
 */
public record GuardedWorkOperator<L, T>(Mono<L> acquisition, Function<L, LockProtectingWork> guardFactory,
        LockOptions options, Function<? super L, ? extends Publisher<? extends T>> work) {

    /** Emits the work's values as they come, but normally completes or fails only after the release. */
    public Flux<T> toFlux() {
        return new Flux<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                // The error for a loss can arrive on another thread while a value is being emitted.
                new WorkSubscriber<L, T>(Operators.serialize(actual), work, false, options)
                        .start(acquisition, guardFactory);
            }

            Flux<T> applyAssemblyHooks() {
                return onAssembly(this);
            }
        }.applyAssemblyHooks();
    }

    /** Emits the work's value after the release, or fails with a {@code LockLostException} if the lock was lost. */
    public Mono<T> toMono() {
        return new AssemblyHookApplyingMono<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                new WorkSubscriber<L, T>(actual, work, true, options).start(acquisition, guardFactory);
            }
        }.applyAssemblyHooks();
    }
}
