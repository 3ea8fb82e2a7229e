package io.redislock.reactor.internal.flight;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * One call of {@link ReactiveRedisLocks#singleFlight}. A wrapper gets the call from its delegate and redirects it
 * {@link #through} itself, so that the flights are the engine's while the acquisition passes every layer.
 */
public final class SingleFlight<T> extends Mono<T> {

    /** Where the lock is asked for. In a computation's context, it is the key of that lock. */
    private record Target(ReactiveRedisLocks locks, String key) {
    }

    /** The flights of an engine, and the key by which it knows this one. */
    private record Shared(Flights flights, LockKey key) {
    }

    private final ReactiveRedisLocks locks;
    private final Loader<T> loader;
    private final Mono<T> alone;
    private final UnaryOperator<Context> detach;
    private final Supplier<@Nullable Shared> shared;

    private SingleFlight(ReactiveRedisLocks locks, Loader<T> loader, Mono<T> alone, UnaryOperator<Context> detach,
            Supplier<@Nullable Shared> shared) {
        this.locks = locks;
        this.loader = loader;
        this.alone = alone;
        this.detach = detach;
        this.shared = shared;
    }

    /** A call whose subscribers each take the lock themselves. Throws for bad arguments. */
    public static <T> SingleFlight<T> of(ReactiveRedisLocks locks, String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        Objects.requireNonNull(options, "options");
        if (options.permits().isPresent() || options.isReadLock() || options.isReentrant()) {
            throw new IllegalArgumentException("singleFlight cannot use permits, readLock() or reentrant(): several "
                    + "callers would compute at once. Pass options without them, not " + options);
        }
        Loader<T> loader = new Loader<>(key, options, Objects.requireNonNull(lookup, "lookup"),
                Objects.requireNonNull(compute, "compute"), new Target(locks, key));
        // Made now, as any withLock is: a decorator may take the tenant of its key from the calling thread.
        Mono<T> alone = locks.withLock(key, options.finishOnCancel(), lock -> loader.work(lock, () -> true));
        return new SingleFlight<>(locks, loader, alone, UnaryOperator.identity(), () -> null);
    }

    /** The same call, whose subscribers share a flight with all others for this key. */
    public Mono<T> sharedIn(Flights flights, LockKey key) {
        Shared fixed = new Shared(flights, key);
        return new SingleFlight<>(locks, loader, alone, detach, () -> fixed);
    }

    /**
     * The same call, for a wrapper whose delegate changes. It shares the flights that the delegate has at subscription.
     *
     * @param delegate gives {@code null} while there is none
     * @param outside removes from the first caller's context what the wrapper knows to end with that caller
     */
    public Mono<T> sharedWith(Supplier<@Nullable ReactiveRedisLocks> delegate, UnaryOperator<Context> outside) {
        return new SingleFlight<>(locks, loader, alone, outside, () -> {
            ReactiveRedisLocks present = delegate.get();
            return present != null && present.singleFlight(loader.key(), loader.options(), loader.lookup(),
                    loader.compute()) instanceof SingleFlight<T> call ? call.shared.get() : null;
        });
    }

    /** Makes the call of a delegate acquire through its wrapper. One that a decorator has built on stays as it is. */
    public static <T> Mono<T> through(ReactiveRedisLocks wrapper, String key, Mono<T> delegated) {
        if (!(delegated instanceof SingleFlight<T> call)) {
            return delegated;
        }
        SingleFlight<T> own = of(wrapper, key, call.loader.options(), call.loader.lookup(), call.loader.compute());
        return new SingleFlight<>(wrapper, own.loader, own.alone, call.detach, call.shared);
    }

    @Override
    public void subscribe(CoreSubscriber<? super T> actual) {
        Mono.defer(() -> {
            Shared in = shared.get();
            return in != null ? in.flights.serve(loader, this::withLock, in.key) : loader.orElse(
                    alone.contextWrite(detach).onErrorResume(LockNotAcquiredException.class, loader::lastLook));
        }).subscribe(actual);
    }

    private Mono<T> withLock(LockOptions options, Function<RedisLock, Mono<T>> work) {
        return Mono.defer(() -> locks.withLock(loader.key(), options, work)).contextWrite(detach);
    }
}
