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
 * Creates the {@code Mono} of a {@link ReactiveRedisLocks#singleFlight} call, which looks a value up and computes a
 * missing value under a lock. There are two variants:
 * <ul>
 * <li>In the library's own implementation, concurrent callers for a key share one computation.
 * <li>In the interface's default method, each caller takes the lock separately.
 * </ul>
 */
public final class SingleFlight {

    /**
     * Identifies the lock under which a {@code singleFlight} computation runs, and serves as a key in that
     * computation's Reactor context. If the computation calls {@code singleFlight} again for the same lock, the inner
     * call finds the context entry, and so detects that it would wait for itself.
     */
    private record SelfDeadlockDetectionKey(ReactiveRedisLocks locks, String key) {
    }

    /**
     * Two callbacks that a decorator of {@code ReactiveRedisLocks} passes along when it delegates a
     * {@code singleFlight} call. The first wraps the {@code Mono} that acquires the lock, for example to observe it.
     * The second cleans the Reactor context for the computation. All callers share that computation, so it must not
     * inherit what belongs to just one of them, such as a transaction.
     */
    private record LocksDecoratorHooks(Function<Mono<RedisLock>, Mono<RedisLock>> decorateAcquisition,
            Function<Context, Context> detachContext) {

        static LocksDecoratorHooks of(ContextView context) {
            return context.<LocksDecoratorHooks>getOrEmpty(LocksDecoratorHooks.class)
                    .orElse(new LocksDecoratorHooks(same -> same, same -> same));
        }
    }

    private SingleFlight() {
    }

    /**
     * Creates a call whose subscribers share one computation with all other callers for the same key in this locks
     * instance. Invalid arguments throw here, before any subscription.
     */
    public static <T> Mono<T> createCoalescedCall(SingleFlightRegistry flightRegistry, LockKey key,
            ReactiveRedisLocks locks, LockOptions options,
            Mono<T> lookup, Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        ValueLookupAndComputation<T> loader = validateAndBundleLoaderArguments(locks, key.name(), options, lookup,
                compute);
        // Call acquireOrFail only to validate the options, and discard its Mono: the method throws at once if an option
        // is unsupported. Otherwise the mistake would stay hidden until a lookup finds no value and the lock is needed.
        locks.acquireOrFail(key.name(), options);
        return callWithDecoratorHooksFromContext(hooks ->
                flightRegistry.lookUpOrJoinFlight(loader, (callOptions, work) -> Mono.defer(() -> GuardedWork.one(
                        hooks.decorateAcquisition.apply(locks.acquireOrFail(key.name(), callOptions.aroundWork())),
                        callOptions, work))
                .contextWrite(hooks.detachContext), key));
    }

    /**
     * Creates a {@code singleFlight} call whose subscribers do not share a computation. Each subscriber first runs
     * {@code lookup}. If that finds no value, the subscriber takes the lock itself, runs {@code lookup} again, and runs
     * {@code compute} if there is still no value. Invalid arguments throw here, before any subscription.
     */
    public static <T> Mono<T> createIndependentCall(ReactiveRedisLocks locks, String key, LockOptions options,
            Mono<T> lookup, Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        ValueLookupAndComputation<T> loader = validateAndBundleLoaderArguments(locks, key, options, lookup, compute);
        LockOptions callOptions = options.finishOnCancel();
        Function<RedisLock, Mono<T>> work = lock -> loader.lookUpOrCompute(lock, () -> true);
        // withLock and acquireOrFail are called now, on the caller's thread, and not on subscription. A decorator of
        // the locks may read a thread-local in those methods, for example to add the tenant to the key.
        Mono<T> plain = locks.withLock(key, callOptions, work);
        Mono<RedisLock> acquisition = locks.acquireOrFail(key, callOptions.aroundWork());
        return callWithDecoratorHooksFromContext(hooks -> {
            Mono<RedisLock> wrapped = hooks.decorateAcquisition.apply(acquisition);
            return loader.lookUpOrElse((wrapped == acquisition ? plain : GuardedWork.one(wrapped, callOptions, work))
                    .contextWrite(hooks.detachContext).onErrorResume(LockNotAcquiredException.class,
                            loader::lookUpOrFail));
        });
    }

    /**
     * Lets a decorator of {@code ReactiveRedisLocks} customize a {@code singleFlight} call that it passes on to its
     * delegate. The two callbacks travel in the call's Reactor context, so they reach the delegate even if other code
     * has wrapped the {@code Mono}.
     *
     * @param decorateAcquisition wraps each {@code Mono} with which the call acquires the lock
     * @param detachContext cleans the Reactor context that the shared computation inherits from the caller that starts
     *     it. The computation may outlive that caller, so this function removes entries such as the caller's
     *     transaction.
     */
    public static <T> Mono<T> putDecoratorHooksInContext(Mono<T> delegated,
            UnaryOperator<Mono<RedisLock>> decorateAcquisition, UnaryOperator<Context> detachContext) {
        return delegated.contextWrite(context -> {
            LocksDecoratorHooks outer = LocksDecoratorHooks.of(context);
            return context.put(LocksDecoratorHooks.class,
                    new LocksDecoratorHooks(decorateAcquisition.andThen(outer.decorateAcquisition),
                            detachContext.andThen(outer.detachContext)));
        });
    }

    /**
     * Takes the decorators' callbacks out of the Reactor context, and runs the given function with them. A decorator of
     * {@code ReactiveRedisLocks} stores such callbacks to customize one {@code singleFlight}, for example to observe
     * its lock acquisition. If the callbacks stayed in the context, a nested {@code singleFlight} would apply them too.
     */
    private static <T> Mono<T> callWithDecoratorHooksFromContext(Function<LocksDecoratorHooks, Mono<T>> call) {
        return Mono.deferContextual(context -> call.apply(LocksDecoratorHooks.of(context))
                .contextWrite(inner -> CallContext.withoutUsingWhenOwnership(inner.delete(LocksDecoratorHooks.class))));
    }

    private static <T> ValueLookupAndComputation<T> validateAndBundleLoaderArguments(ReactiveRedisLocks locks,
            String key,
            LockOptions options, Mono<T> lookup, Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        Objects.requireNonNull(options, "options");
        if (options.permits().isPresent() || options.isReadLock() || options.isReentrant()) {
            throw new IllegalArgumentException("singleFlight cannot use permits, readLock() or reentrant(): several "
                    + "callers would compute at once. Pass options without them, not " + options);
        }
        return new ValueLookupAndComputation<>(key, options, Objects.requireNonNull(lookup, "lookup"),
                Objects.requireNonNull(compute, "compute"), new SelfDeadlockDetectionKey(locks, key));
    }
}
