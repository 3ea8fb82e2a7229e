package io.redislock.reactor.blocking;

import io.redislock.LockOptions;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.PlainDecorator;
import java.util.function.UnaryOperator;
import reactor.core.publisher.Mono;

/** Locks whose acquisitions pass through an application's operators. */
final class Decorated extends PlainDecorator {

    private final UnaryOperator<Mono<RedisLock>> operators;

    private Decorated(ReactiveRedisLocks locks, UnaryOperator<Mono<RedisLock>> operators) {
        super(locks);
        this.operators = operators;
    }

    static BlockingLocks with(ReactiveRedisLocks locks, UnaryOperator<Mono<RedisLock>> operators) {
        return BlockingLocks.of(new Decorated(locks, operators));
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return operators.apply(super.acquireOrFail(key, options));
    }
}
