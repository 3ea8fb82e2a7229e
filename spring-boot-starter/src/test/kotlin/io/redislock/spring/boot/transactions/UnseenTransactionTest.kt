package io.redislock.spring.boot.transactions

import io.lettuce.core.RedisClient
import io.redislock.LockLostException
import io.redislock.LockOptions
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.UUID
import java.util.concurrent.CompletableFuture
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** The manual's recipe for a transaction that the starter does not see. [BookingForm] runs it through a pause. */
internal class UnseenTransactionTest {
    private val begun = CompletableFuture<Unit>()
    private val gate = Sinks.empty<Void>()
    private val step = gate.asMono().doOnSubscribe { begun.complete(Unit) }

    @Test
    fun rollsBackAfterTheLossOfAnEnclosingLock() = LedgerApplication.run {
        val ledger = Ledger()
        val inner = OperatorBookings(locks, unseenOperator).runInTransaction(ledger.key, step.then(ledger.write(1)))
        val call = ledger.start(locks.withLock("outer") { inner })
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        lose("outer")
        assertThat(locks.withLock(ledger.key) { Mono.just("next holder") }.block(Await.PATIENCE)).isNotNull()
        gate.tryEmitEmpty()

        assertThat(ledger.committedRows()).isEmpty()
        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat()
            .withCauseInstanceOf(LockLostException::class.java)
    }

    @Test
    fun stepsTimeoutEndsATransactionThatHangsAfterALoss() = LedgerApplication.run {
        val ledger = Ledger()
        val timeout = Sinks.empty<Void>()
        val writes = ledger.write(1).then(step.timeout(timeout.asMono()))
        ledger.start(OperatorBookings(locks, unseenOperator).runInTransaction(ledger.key, writes))
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        lose(ledger.key)
        timeout.tryEmitEmpty()

        assertThat(ledger.committedRows()).isEmpty()
    }

    @Test
    fun drainLetsItCommitUnderTheLock() = LedgerApplication.run {
        RedisClient.create(RedisServer.shared().uri()).use { redis ->
            val draining = ReactiveRedisLocks.builder(redis).keyPrefix("${UUID.randomUUID()}:")
                .defaults(LockOptions.defaults().commandTimeout(Await.PATIENCE)).drainTimeout(Await.PATIENCE).build()
            val ledger = Ledger()
            val bookings = OperatorBookings(draining, unseenOperator)
            val call = ledger.start(bookings.runInTransaction(ledger.key, step.then(ledger.write(1))))
            assertThat(begun).succeedsWithin(Await.PATIENCE)

            val closed = draining.close().toFuture()
            gate.tryEmitEmpty()

            assertThat(call).succeedsWithin(Await.PATIENCE)
            assertThat(closed).succeedsWithin(Await.PATIENCE)
            assertThat(ledger.committedRows()).containsExactly(1)
        }
    }
}
