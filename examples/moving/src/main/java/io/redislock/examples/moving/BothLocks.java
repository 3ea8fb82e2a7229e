package io.redislock.examples.moving;

import java.util.List;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import reactor.core.publisher.Mono;

/**
 * For the time in which some instances have only the old library's lock. The old code stays as it is, because only a
 * lock of the same type is sure to exclude and wake those instances.
 */
final class BothLocks {

    private final ReactiveRedisLocks locks;

    BothLocks(ReactiveRedisLocks locks) {
        this.locks = locks;
    }

    // snippet: both-locks
    <T> Mono<T> withBothLocks(List<String> keys, LockOptions options, Mono<T> oldCode) {
        // finishOnCancel() keeps the new lock until the old code ends, even if the caller disconnects.
        // cache() keeps a lost lock from cancelling the old code, which could leak the old lock.
        return locks.withLocks(keys, options.finishOnCancel(), held -> oldCode.cache());
    }
    // end
}
