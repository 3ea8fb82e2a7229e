package io.redislock.reactor.internal.flight;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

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

    private final Target target;
    private final LockOptions options;
    private final Mono<T> lookup;
    private final Function<? super RedisLock, ? extends Mono<? extends T>> compute;
    private final Mono<T> alone;
    private final UnaryOperator<Context> detach;
    private final Supplier<@Nullable Shared> shared;

    private SingleFlight(Target target, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute, UnaryOperator<Context> detach,
            Supplier<@Nullable Shared> shared) {
        this.target = target;
        this.options = options;
        this.lookup = lookup;
        this.compute = compute;
        // Made now, as any withLock is: a decorator may take the tenant of its key from the calling thread.
        this.alone = target.locks.withLock(target.key, options.finishOnCancel(), lock -> work(lock, () -> true));
        this.detach = detach;
        this.shared = shared;
    }

    private SingleFlight(SingleFlight<T> call, UnaryOperator<Context> detach, Supplier<@Nullable Shared> shared) {
        this.target = call.target;
        this.options = call.options;
        this.lookup = call.lookup;
        this.compute = call.compute;
        this.alone = call.alone;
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
        return new SingleFlight<>(new Target(locks, key), options, Objects.requireNonNull(lookup, "lookup"),
                Objects.requireNonNull(compute, "compute"), UnaryOperator.identity(), () -> null);
    }

    /** The same call, whose subscribers share a flight with all others for this key. */
    public Mono<T> sharedIn(Flights flights, LockKey key) {
        Shared fixed = new Shared(flights, key);
        return new SingleFlight<>(this, detach, () -> fixed);
    }

    /**
     * The same call, for a wrapper whose delegate changes. It shares the flights that the delegate has at subscription.
     *
     * @param delegate gives {@code null} while there is none
     * @param outside removes from the first caller's context what the wrapper knows to end with that caller
     */
    public Mono<T> sharedWith(Supplier<@Nullable ReactiveRedisLocks> delegate, UnaryOperator<Context> outside) {
        return new SingleFlight<>(this, outside, () -> {
            ReactiveRedisLocks locks = delegate.get();
            return locks != null && locks.singleFlight(key(), options, lookup, compute) instanceof SingleFlight<T> call
                    ? call.shared.get() : null;
        });
    }

    /** Makes the call of a delegate acquire through its wrapper. One that a decorator has built on stays as it is. */
    public static <T> Mono<T> through(ReactiveRedisLocks wrapper, String key, Mono<T> delegated) {
        return delegated instanceof SingleFlight<T> call ? new SingleFlight<>(new Target(wrapper, key), call.options,
                call.lookup, call.compute, call.detach, call.shared) : delegated;
    }

    @Override
    public void subscribe(CoreSubscriber<? super T> actual) {
        Mono.defer(() -> {
            Shared in = shared.get();
            return in != null ? in.flights.serve(this, in.key)
                    : orElse(alone.contextWrite(detach).onErrorResume(LockNotAcquiredException.class, this::lastLook));
        }).subscribe(actual);
    }

    LockOptions options() {
        return options;
    }

    String key() {
        return target.key;
    }

    /** The caller's own lookup, and what follows a miss. */
    Mono<T> orElse(Mono<T> miss) {
        return lookup.switchIfEmpty(Mono.deferContextual(context -> isComputing(context) ? ownKey() : miss));
    }

    private boolean isComputing(ContextView context) {
        return context.<RedisLock>getOrEmpty(target).filter(RedisLock::isAcquired).isPresent();
    }

    Mono<T> ownKey() {
        return Mono.error(new IllegalStateException("singleFlight for " + WireText.shown(key())
                + " would wait for itself: the enclosing work holds that lock. Use another key"));
    }

    Mono<T> locked(LockOptions acquiring, Function<RedisLock, Mono<T>> work) {
        return Mono.defer(() -> target.locks.withLock(key(), acquiring, work)).contextWrite(detach);
    }

    /** @param begin asked after a miss; false if the value is no longer wanted */
    Mono<T> work(RedisLock lock, BooleanSupplier begin) {
        return lookup.switchIfEmpty(Mono.defer(() -> begin.getAsBoolean() ? computed(lock) : Mono.empty()))
                .contextWrite(context -> context.put(target, lock));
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
