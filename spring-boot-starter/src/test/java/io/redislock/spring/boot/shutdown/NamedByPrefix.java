package io.redislock.spring.boot.shutdown;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** Stands in for the manual's decorator of that name, which is in another module. */
class NamedByPrefix extends ForwardingLocks {

    NamedByPrefix(ReactiveRedisLocks locks) {
        super(locks);
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return super.acquireOrFail(key, named(key, options));
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return delegate().singleFlight(key, named(key, options), lookup, compute);
    }

    private LockOptions named(String key, LockOptions options) {
        return key.startsWith("order:") ? options.name("orders") : options;
    }
}
