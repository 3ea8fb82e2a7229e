package io.redislock.spring.boot.transactions

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.awaitSingleOrNull
import org.springframework.transaction.ReactiveTransactionManager
import org.springframework.transaction.annotation.Propagation
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.reactive.TransactionalOperator
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Locked and transactional methods of each shape, which run the work that a [BookingForm] passes in. */
internal open class BookingService(
    open val locks: ReactiveRedisLocks,
    open val transactions: TransactionalOperator,
    open val manager: ReactiveTransactionManager,
) {
    @Locked("#key")
    @Transactional
    open fun mono(key: String, work: Mono<*>): Mono<*> = work

    @Locked("#key")
    @Transactional
    open fun flux(key: String, work: Mono<*>): Flux<Int> = work.thenMany(Flux.just(1, 2))

    @Locked("#key")
    @Transactional
    open suspend fun suspending(key: String, work: Mono<*>) {
        work.awaitSingleOrNull()
    }

    @Locked("#key")
    @Transactional
    open fun flowing(key: String, work: Mono<*>): Flow<Int> = flow {
        work.awaitSingleOrNull()
        emit(1)
    }

    @Locked("#key", finishOnCancel = true)
    @Transactional
    open fun finishing(key: String, work: Mono<*>): Mono<*> = work

    @Locked(keys = ["#key + ':row'", "#key"])
    @Transactional
    open fun severalKeys(key: String, work: Mono<*>): Mono<*> = work

    @Locked("#key", permits = 1)
    @Transactional
    open fun permit(key: String, work: Mono<*>): Mono<*> = work

    @Locked("#key", reentrant = true)
    @Transactional
    open fun reentrant(key: String, work: Mono<*>): Mono<*> = work

    @Locked("#key + ':inner'", expiry = "10m", finishOnCancel = true)
    @Transactional
    open fun underLongLease(key: String, work: Mono<*>): Mono<*> = work

    @Locked("#key")
    open suspend fun locked(key: String, work: suspend () -> Unit) = work()

    @Transactional
    open fun required(work: Mono<*>): Mono<*> = work

    @Transactional
    open suspend fun requiredAndAwait(work: Mono<*>) {
        work.awaitSingleOrNull()
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    open fun requiresNew(work: Mono<*>): Mono<*> = work

    @Transactional(noRollbackFor = [Throwable::class])
    open fun neverRolledBack(work: Mono<*>): Mono<*> = work

    @Transactional(readOnly = true)
    open fun readOnly(work: Mono<*>): Mono<*> = work
}
