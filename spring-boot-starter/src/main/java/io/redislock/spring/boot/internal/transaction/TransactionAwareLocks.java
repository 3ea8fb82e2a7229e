package io.redislock.spring.boot.internal.transaction;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** Applies the {@link TransactionHooks} to the locks in memory, which have no key prefix. */
public final class TransactionAwareLocks extends ForwardingLocks {

    private final TransactionHooks transactions = new TransactionHooks("");

    public TransactionAwareLocks(ReactiveRedisLocks locks) {
        super(locks);
    }

    @Override
    public Mono<RedisLock> acquire(String key, LockOptions options) {
        return withHooks(key, options, super.acquire(key, options));
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return withHooks(key, options, super.acquireOrFail(key, options));
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        // This only rejects invalid arguments without waiting for a subscription.
        delegate().singleFlight(key, options, lookup, compute);
        return transactions.aroundSingleFlight(key, lookup,
                checkedLookup -> delegate().singleFlight(key, options, checkedLookup, compute));
    }

    private Mono<RedisLock> withHooks(String key, LockOptions options, Mono<RedisLock> acquisition) {
        return Mono.deferContextual(context -> {
            transactions.beforeAcquisition(context, key, options);
            return acquisition;
        });
    }
}
