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
 * How one caller finds or computes the value of a key. It takes no lock itself.
 *
 * @param computation the context key under which a computation of this value has its lock
 */
record Loader<T>(String key, LockOptions options, Mono<T> lookup,
        Function<? super RedisLock, ? extends Mono<? extends T>> compute, Object computation) {

    /** Runs work under the lock of the key. */
    interface Locking<T> {

        Mono<T> withLock(LockOptions options, Function<RedisLock, Mono<T>> work);
    }

    /** The caller's own lookup, and what follows a miss. */
    Mono<T> orElse(Mono<T> miss) {
        return lookup.switchIfEmpty(Mono.deferContextual(context -> isComputing(context) ? ownKey() : miss));
    }

    private boolean isComputing(ContextView context) {
        return context.<RedisLock>getOrEmpty(computation).filter(RedisLock::isAcquired).isPresent();
    }

    Mono<T> ownKey() {
        return Mono.error(new IllegalStateException("singleFlight for " + WireText.shown(key)
                + " would wait for itself: the enclosing work holds that lock. Use another key"));
    }

    /** @param begin asked after a miss; false if the value is no longer wanted */
    Mono<T> work(RedisLock lock, BooleanSupplier begin) {
        return lookup.switchIfEmpty(Mono.defer(() -> begin.getAsBoolean() ? computed(lock) : Mono.empty()))
                .contextWrite(context -> context.put(computation, lock));
    }

    private Mono<? extends T> computed(RedisLock lock) {
        try {
            return Objects.requireNonNull(compute.apply(lock), "compute returned null instead of a Mono");
        } catch (Throwable thrown) { // Reactor would throw a fatal one at the lookup's thread, and signal nothing
            return Mono.error(thrown);
        }
    }

    /** The holder may have stored the value, and not released yet. */
    Mono<T> lastLook(Throwable busy) {
        return lookup.switchIfEmpty(Mono.error(busy));
    }
}
