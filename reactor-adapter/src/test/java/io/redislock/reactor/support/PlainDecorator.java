package io.redislock.reactor.support;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** Forwards everything, for the decorators of tests that start no flight. */
public class PlainDecorator extends ForwardingLocks {

    public PlainDecorator(ReactiveRedisLocks locks) {
        super(locks);
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return delegate().singleFlight(key, options, lookup, compute);
    }
}
