package io.redislock.reactor.internal.flight;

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
 * Creates the {@code Mono} of a {@link ReactiveRedisLocks#singleFlight} call. A call first runs {@code lookup}. After a
 * miss, the lock is taken and {@code lookup} runs again, because an earlier holder may have stored the value meanwhile.
 * If that misses too, {@code compute} runs. Invalid arguments throw before any subscription.
 *
 * <p>Concurrent calls share a flight ({@link SingleFlightExecution}). The flight subscribes on its own, so a caller's
 * cancel does not reach it directly, but only removes that caller. The first caller's maximum wait limits the flight's
 * wait for the lock. Each later caller has its own timer, which limits its whole wait for the result.
 */
public final class SingleFlight {

    /**
     * The key under which a computation's Reactor context holds its lock. If the computation calls {@code singleFlight}
     * again for the same lock and misses, the inner call finds the context entry, and so detects that it would wait for
     * itself.
     */
    private record SelfDeadlockDetectionKey(ReactiveRedisLocks locks, String key) {
    }

    private record LocksDecoratorHooks(Function<Mono<RedisLock>, Mono<RedisLock>> decorateAcquisition,
            Function<Context, Context> detachContext) {

        static LocksDecoratorHooks of(ContextView context) {
            return context.<LocksDecoratorHooks>getOrEmpty(LocksDecoratorHooks.class)
                    .orElse(new LocksDecoratorHooks(same -> same, same -> same));
        }
    }

    private SingleFlight() {
    }

    public static <T> Mono<T> createCall(SingleFlightRegistry flightRegistry, LockKey key, ReactiveRedisLocks locks,
            LockOptions options, Mono<T> lookup, Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        checkArguments(options, lookup, compute);
        ValueLookupAndComputation<T> loader = new ValueLookupAndComputation<>(key.name(), options, lookup, compute,
                new SelfDeadlockDetectionKey(locks, key.name()));
        // This only validates the options. An unsupported one would otherwise stay hidden until a lookup misses.
        locks.acquireOrFail(key.name(), options);
        return callWithHooks(hooks ->
                flightRegistry.lookUpOrJoinFlight(loader, (callOptions, work) -> Mono.defer(() -> GuardedWork.one(
                        hooks.decorateAcquisition.apply(locks.acquireOrFail(key.name(), callOptions.aroundWork())),
                        callOptions, work))
                .contextWrite(hooks.detachContext), key));
    }

    /**
     * Lets a decorator of the locks customize a {@code singleFlight} call that it delegates. The hooks travel in the
     * Reactor context, so they reach the delegate even if other code has wrapped the {@code Mono}.
     *
     * @param decorateAcquisition wraps each {@code Mono} with which the call acquires the lock, for example to observe
     *     it
     * @param detachContext removes what belongs to one caller, such as its transaction, from the context that a flight
     *     inherits. The flight is shared, and may outlive the caller that started it.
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
     * Takes the hooks out of the context, or a nested {@code singleFlight} would apply them too. It also keeps an
     * enclosing {@code RedisLock.usingWhen} from taking over the locks that are acquired within the call, because
     * {@code singleFlight} releases its lock itself.
     */
    private static <T> Mono<T> callWithHooks(Function<LocksDecoratorHooks, Mono<T>> call) {
        return Mono.deferContextual(context -> call.apply(LocksDecoratorHooks.of(context))
                .contextWrite(inner -> CallContext.withoutUsingWhenOwnership(inner.delete(LocksDecoratorHooks.class))));
    }

    public static void checkArguments(LockOptions options, Mono<?> lookup, Function<?, ?> compute) {
        Objects.requireNonNull(options, "options");
        if (options.permits().isPresent() || options.isReadLock() || options.isReentrant()) {
            throw new IllegalArgumentException("singleFlight cannot use permits, readLock() or reentrant(): several "
                    + "callers would compute at once. Pass options without them, not " + options);
        }
        Objects.requireNonNull(lookup, "lookup");
        Objects.requireNonNull(compute, "compute");
    }
}
