package io.redislock.spring.boot.internal.transaction;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** Keeps the flights of the locks in memory out of their callers' transactions. */
public final class TransactionAwareLocks extends ForwardingLocks {

    private final LockInsideTransactionWarnings transactions = new LockInsideTransactionWarnings();

    public TransactionAwareLocks(ReactiveRedisLocks locks) {
        super(locks);
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        // This only rejects invalid arguments without waiting for a subscription.
        delegate().singleFlight(key, options, lookup, compute);
        return transactions.aroundSingleFlight(key, lookup,
                checkedLookup -> delegate().singleFlight(key, options, checkedLookup, compute));
    }
}
