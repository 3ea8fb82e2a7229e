package io.redislock.spring.boot.transactions;

import io.redislock.LockLostException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import org.springframework.transaction.reactive.TransactionalOperator;
import reactor.core.publisher.Mono;

/** The manual's recipe for a transaction that the starter does not see. */
record OperatorBookings(ReactiveRedisLocks locks, TransactionalOperator transactions) {

    // snippet: operator
    Mono<Void> runInTransaction(String key, Mono<Void> writes) {
        return locks.withLock(key, locks.defaults().finishOnCancel(),
                lock -> transactions.transactional(writes.then(failIfLost(lock))).cache());
    }

    static Mono<Void> failIfLost(RedisLock lock) {
        return Mono.defer(() -> Mono.justOrEmpty(lock.loss()))
                .flatMap(loss -> Mono.error(new LockLostException(lock.key(), loss)));
    }
    // end
}
