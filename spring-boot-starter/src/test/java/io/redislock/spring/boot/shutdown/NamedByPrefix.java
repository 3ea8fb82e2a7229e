package io.redislock.spring.boot.shutdown;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import reactor.core.publisher.Mono;

/** Stands in for the manual's decorator of that name, which is in another module. */
class NamedByPrefix extends ForwardingLocks {

    NamedByPrefix(ReactiveRedisLocks locks) {
        super(locks);
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return super.acquireOrFail(key, key.startsWith("order:") ? options.name("orders") : options);
    }
}
