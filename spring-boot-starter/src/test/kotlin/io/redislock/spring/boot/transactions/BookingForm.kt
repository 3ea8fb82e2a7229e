package io.redislock.spring.boot.transactions

import io.redislock.reactor.RedisLock
import io.redislock.reactor.whileLeaderAsFlow
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import java.time.Duration
import java.util.concurrent.atomic.AtomicBoolean
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.reactivestreams.Publisher
import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.reactive.executeAndAwait
import org.springframework.transaction.reactive.transactional
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** The ways to book a seat in a transaction under a lock. Each has a pause, during which its lease ends. */
internal enum class BookingForm(
    val audits: Boolean = false,
    val outcome: String = "LockLostException",
    private val book: Booking.() -> Publisher<*>,
) {
    MONO(book = { service.mono(key, pause.then(write)) }),
    FLUX(book = { service.flux(key, pause.then(write)) }),
    SUSPENDING(book = { mono { service.suspending(key, pause.then(write)) } }),
    FLOW(book = { service.flowing(key, pause.then(write)).asFlux() }),
    FINISHING(book = { service.finishing(key, pause.then(write)) }),
    SEVERAL_KEYS(book = { service.severalKeys(key, pause.then(write)) }),
    PERMIT(book = { service.permit(key, pause.then(write)) }),
    REQUIRES_NEW(book = { service.mono(key, service.requiresNew(pause.then(write))) }),
    REENTRANT(book = { locks.withLock(key) { service.reentrant(key, pause.then(write)) } }),
    ENCLOSING(book = { locks.withLock(key) { service.underLongLease(key, pause.then(write)) } }),
    IN_CALLBACK(book = { service.mono(key, write.then(beforeCommit(pause))) }),
    NEVER_ROLLED_BACK(book = {
        locks.withLock(key) { service.neverRolledBack(pause.then(write).then(Mono.error<Void>(Exception("failed")))) }
    }),

    // In the following forms, the transaction begins after the pause.
    WITH_LOCK(book = { locks.withLock(key) { pauseThenTransaction } }),
    USING_WHEN(book = { RedisLock.usingWhen(locks.acquireOrFail(key, renewed)) { pauseThenTransaction } }),
    SINGLE_FLIGHT(book = { locks.singleFlight<Any>(key, Mono.empty()) { pauseThenTransaction } }),
    AND_AWAIT(book = { mono { locks.withLockAndAwait(key) { awaitPauseThenTransaction() } } }),
    AS_FLOW(book = { locks.withLockAsFlow(key) { flow { emit(awaitPauseThenTransaction()) } }.asFlux() }),
    ENCLOSING_COROUTINE(book = {
        mono {
            locks.withLockAndAwait(key) {
                locks.withLockAndAwait("$key:inner", longLease.finishOnCancel()) { awaitPauseThenTransaction() }
            }
        }
    }),
    LEADER(outcome = "completed", book = {
        locks.whileLeader(key) { if (isFirstTerm()) pauseThenTransaction else Mono.empty<Any>() }
    }),
    LEADER_FLOW(outcome = "completed", book = {
        locks.whileLeaderAsFlow(key) { flow { if (isFirstTerm()) emit(awaitPauseThenTransaction()) } }.asFlux()
    }),

    OPERATOR(book = { locks.withLock(key) { operator.transactional(pause.then(write)) } }),
    OPERATOR_FINISHING(book = { locks.withLock(key, finishing) { operator.transactional(pause.then(write)) } }),
    OPERATOR_AFTER_PAUSE(book = { locks.withLockMany(key) { pause.thenMany(operator.execute { write }) } }),
    EXECUTE_AND_AWAIT(book = {
        mono { locks.withLockAndAwait(key, finishing) { operator.executeAndAwait { awaitPauseThenWrite() } } }
    }),
    TRANSACTIONAL_FLOW(book = {
        locks.withLockAsFlow(key) { flow { emit(awaitPauseThenWrite()) }.transactional(operator) }.asFlux()
    }),

    // The following forms check the lock themselves. That is needed only if the operator is no bean.
    CHECKED_BEAN(book = { OperatorBookings(locks, operator).runInTransaction(key, pause.then(write)) }),
    CHECKED_BEAN_IN_COROUTINE(book = { mono { bookWithCheck(operator) } }),
    CHECKED_OPERATOR(book = { OperatorBookings(locks, unseenOperator).runInTransaction(key, pause.then(write)) }),
    CHECKED_OPERATOR_IN_COROUTINE(book = { mono { bookWithCheck(unseenOperator) } }),

    CANCEL_HANDLER(audits = true, book = { locks.withLock(key) { afterCancel(service.required(audit)) } }),
    CANCEL_HANDLER_ON_OTHER_THREAD(audits = true, book = {
        locks.withLock(key) { afterCancel(service.required(audit).subscribeOn(Schedulers.boundedElastic())) }
    }),
    CANCEL_HANDLER_WITH_OWN_LOCK(audits = true, book = {
        locks.withLock(key) { afterCancel(service.underLongLease(key, audit)) }
    }),
    FINALLY(audits = true, book = { mono { locks.withLockAndAwait(key) { bookAndFinallyAudit() } } }),
    FINALLY_IN_LOCKED_METHOD(audits = true, book = { mono { service.locked(key) { bookAndFinallyAudit() } } }),
    FINALLY_UNDER_ENCLOSING_LOCK(audits = true, book = {
        mono {
            locks.withLockAndAwait(key) {
                locks.withLockAndAwait("$key:inner", longLease.finishOnCancel()) { bookAndFinallyAudit() }
            }
        }
    }),
    ;

    /** Emits "completed", or the name of the caller's error. */
    fun outcomeOf(booking: Booking): Mono<String> = Flux.defer { Flux.from(booking.book()) }
        .then(Mono.just("completed")).onErrorResume { Mono.just(it.javaClass.simpleName) }
}

/** One call, which records its writes in the table of [CREATE_TABLE]. */
internal class Booking(val service: BookingService, database: DatabaseClient, val key: String, val pause: Mono<Void>) {
    private val elected = AtomicBoolean()
    val locks = service.locks
    val renewed = locks.defaults().autoRenew(Duration.ofMinutes(10))
    val longLease = locks.defaults().expiry(Duration.ofMinutes(10))
    val finishing = locks.defaults().finishOnCancel()
    val operator = service.transactions
    val unseenOperator = TransactionalOperator.create(service.manager)
    val write = insert(database, key, "stale")
    val audit = insert(database, key, "audit")
    val pauseThenTransaction: Mono<Any> = pause.then(service.required(write)).cast(Any::class.java)

    fun isFirstTerm() = !elected.getAndSet(true)

    suspend fun awaitPauseThenTransaction() {
        pause.awaitSingleOrNull()
        service.requiredAndAwait(write)
    }

    suspend fun awaitPauseThenWrite() {
        pause.then(write).awaitSingleOrNull()
    }

    suspend fun bookWithCheck(transactions: TransactionalOperator) = locks.withLockAndAwait(key, finishing) { lock ->
        withContext(NonCancellable) {
            transactions.executeAndAwait {
                awaitPauseThenWrite()
                OperatorBookings.failUnlessHeld(lock).awaitSingleOrNull()
            }
        }
    }

    suspend fun bookAndFinallyAudit() {
        try {
            awaitPauseThenTransaction()
        } finally {
            withContext(NonCancellable) { service.requiredAndAwait(audit) }
        }
    }

    fun afterCancel(cleanUp: Mono<*>): Mono<Any> = Mono.usingWhen(
        Mono.just(key),
        { pauseThenTransaction },
        { Mono.empty<Void>() },
        { _, _ -> Mono.empty<Void>() },
        { cleanUp },
    )

    fun beforeCommit(callback: Mono<Void>): Mono<*> = TransactionSynchronizationManager.forCurrentTransaction()
        .doOnNext {
            it.registerSynchronization(
                object : TransactionSynchronization {
                    override fun beforeCommit(readOnly: Boolean) = callback
                },
            )
        }

    companion object {
        const val CREATE_TABLE = "create table booking (seat varchar(100), writer varchar(10))"

        fun insert(database: DatabaseClient, seat: String, writer: String): Mono<Void> =
            database.sql("insert into booking values ('$seat', '$writer')").then()

        fun seatsOf(database: DatabaseClient, writer: String): Mono<List<String>> =
            database.sql("select seat from booking where writer = '$writer'").mapValue(String::class.java).all()
                .collectList()
    }
}
