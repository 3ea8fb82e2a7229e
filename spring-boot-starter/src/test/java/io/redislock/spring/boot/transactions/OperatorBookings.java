package io.redislock.spring.boot.transactions;

import io.redislock.LockLoss;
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
                lock -> transactions.transactional(writes.then(failUnlessHeld(lock))).cache());
    }

    static Mono<Void> failUnlessHeld(RedisLock lock) {
        return Mono.defer(() -> lock.isAcquired() ? Mono.empty()
                : Mono.error(new LockLostException(lock.key(), lock.loss().orElse(LockLoss.EXPIRED))));
    }
    // end
}
