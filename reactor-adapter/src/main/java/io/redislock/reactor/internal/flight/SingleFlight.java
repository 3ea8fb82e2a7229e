package io.redislock.reactor.internal.flight;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.GuardedWork;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The two ways to serve {@link ReactiveRedisLocks#singleFlight}: the engine's, and that of the default method.
 *
 * <p>A wrapper of the locks delegates the call, so that all callers share the engine's flights. But the engine then
 * acquires by itself, and the wrapper would never see that. So it {@link #wrapped passes its part} in the context,
 * which survives any operator, decorator or agent in between.
 */
public final class SingleFlight {

    /** Where the lock is asked for. In a computation's context, it is the key of that lock. */
    private record Target(ReactiveRedisLocks locks, String key) {
    }

    /** What the wrappers of one call add to its acquisition, and remove from the context of its flight. */
    private record Wrappers(Function<Mono<RedisLock>, Mono<RedisLock>> around, Function<Context, Context> detach) {

        static Wrappers of(ContextView context) {
            return context.<Wrappers>getOrEmpty(Wrappers.class).orElse(new Wrappers(same -> same, same -> same));
        }
    }

    private SingleFlight() {
    }

    /** A call whose subscribers share a flight with all others for this key. Throws for bad arguments. */
    public static <T> Mono<T> shared(Flights flights, LockKey key, ReactiveRedisLocks locks, LockOptions options,
            Mono<T> lookup, Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        Loader<T> loader = loader(locks, key.name(), options, lookup, compute);
        locks.acquireOrFail(key.name(), options); // refuses unsupported options now, and not at the first miss
        return served(wrappers -> flights.serve(loader, (chosen, work) -> Mono.defer(() -> GuardedWork.one(
                        wrappers.around.apply(locks.acquireOrFail(key.name(), chosen.aroundWork())), chosen, work))
                .contextWrite(wrappers.detach), key));
    }

    /** A call whose subscribers each take the lock themselves. Throws for bad arguments. */
    public static <T> Mono<T> alone(ReactiveRedisLocks locks, String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        Loader<T> loader = loader(locks, key, options, lookup, compute);
        LockOptions chosen = options.finishOnCancel();
        Function<RedisLock, Mono<T>> work = lock -> loader.work(lock, () -> true);
        // Both are made now, as any withLock is: a decorator may take the tenant of its key from the calling thread.
        Mono<T> plain = locks.withLock(key, chosen, work);
        Mono<RedisLock> acquisition = locks.acquireOrFail(key, chosen.aroundWork());
        return served(wrappers -> {
            Mono<RedisLock> wrapped = wrappers.around.apply(acquisition);
            return loader.orElse((wrapped == acquisition ? plain : GuardedWork.one(wrapped, chosen, work))
                    .contextWrite(wrappers.detach).onErrorResume(LockNotAcquiredException.class, loader::lastLook));
        });
    }

    /**
     * Adds a wrapper's part to the call of its delegate.
     *
     * @param around applied to each acquisition
     * @param detach removes from the first caller's context what the wrapper knows to end with that caller
     */
    public static <T> Mono<T> wrapped(Mono<T> delegated, UnaryOperator<Mono<RedisLock>> around,
            UnaryOperator<Context> detach) {
        return delegated.contextWrite(context -> {
            Wrappers outer = Wrappers.of(context);
            return context.put(Wrappers.class,
                    new Wrappers(around.andThen(outer.around), detach.andThen(outer.detach)));
        });
    }

    /** Takes the wrappers out of the context, or a call inside the lookup or the computation would inherit them. */
    private static <T> Mono<T> served(Function<Wrappers, Mono<T>> call) {
        return Mono.deferContextual(context -> call.apply(Wrappers.of(context))
                .contextWrite(inner -> CallContext.unowned(inner.delete(Wrappers.class))));
    }

    private static <T> Loader<T> loader(ReactiveRedisLocks locks, String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        Objects.requireNonNull(options, "options");
        if (options.permits().isPresent() || options.isReadLock() || options.isReentrant()) {
            throw new IllegalArgumentException("singleFlight cannot use permits, readLock() or reentrant(): several "
                    + "callers would compute at once. Pass options without them, not " + options);
        }
        return new Loader<>(key, options, Objects.requireNonNull(lookup, "lookup"),
                Objects.requireNonNull(compute, "compute"), new Target(locks, key));
    }
}
