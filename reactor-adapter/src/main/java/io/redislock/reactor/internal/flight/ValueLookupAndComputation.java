package io.redislock.reactor.internal.flight;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * The two steps that one caller has passed to {@code singleFlight}. This class takes no lock itself.
 *
 * @param computationContextKey the Reactor context key that holds the lock while {@code compute} runs. It lets a nested
 *     {@code singleFlight} for the same value fail instead of waiting for itself.
 */
record ValueLookupAndComputation<T>(String key, LockOptions options, Mono<T> lookup,
        Function<? super RedisLock, ? extends Mono<? extends T>> compute, Object computationContextKey) {

    interface LockRunner<T> {

        Mono<T> withLock(LockOptions options, Function<RedisLock, Mono<T>> work);
    }

    Mono<T> lookUpOrElse(Mono<T> onMiss) {
        return lookup.switchIfEmpty(Mono.deferContextual(context -> isInsideOwnComputation(context)
                ? selfDeadlockError() : onMiss));
    }

    private boolean isInsideOwnComputation(ContextView context) {
        return context.<RedisLock>getOrEmpty(computationContextKey).filter(RedisLock::isAcquired).isPresent();
    }

    Mono<T> selfDeadlockError() {
        return Mono.error(new IllegalStateException("singleFlight for " + WireText.shown(key)
                + " would wait for itself: the enclosing work holds that lock. Use another key"));
    }

    /** @param tryBeginComputing called after a miss; returns false if the value is no longer wanted */
    Mono<T> lookUpOrCompute(RedisLock lock, BooleanSupplier tryBeginComputing) {
        return lookup.switchIfEmpty(Mono.defer(() -> tryBeginComputing.getAsBoolean() ? computeValue(lock)
                : Mono.empty()))
                .contextWrite(context -> context.put(computationContextKey, lock));
    }

    private Mono<? extends T> computeValue(RedisLock lock) {
        try {
            return Objects.requireNonNull(compute.apply(lock), "compute returned null instead of a Mono");
        } catch (Throwable thrown) {
            // Reactor would rethrow a fatal error, such as a LinkageError, and the subscriber would never be told.
            return Mono.error(thrown);
        }
    }

    /** Makes a last lookup, because the lock's holder may have stored the value without having released yet. */
    Mono<T> lookUpOrFail(Throwable notAcquiredError) {
        return lookup.switchIfEmpty(Mono.error(notAcquiredError));
    }
}
