package io.redislock.spring.boot.recipes

import io.redislock.LockLostException
import io.redislock.spring.boot.transactions.Booking
import io.redislock.spring.boot.transactions.JumpingClockFixture
import io.redislock.testsupport.Await
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatThrownBy
import org.junit.jupiter.api.Test
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** Runs the transaction of the manual's Kotlin page, on H2. */
internal class DepositsTest {
    private val fixture = JumpingClockFixture()

    @Test
    fun cancelledDepositRollsBackBeforeTheNextHolderReads() = fixture.booking {
        val saved = CompletableFuture<Unit>()
        val mayCommit = Sinks.empty<Void>()
        val caller = deposit(afterSave = mayCommit.asMono().doOnSubscribe { saved.complete(Unit) }).subscribe()
        assertThat(saved).succeedsWithin(Await.PATIENCE)

        caller.dispose()
        val seenByNextHolder = locks.withLockCallable("account:7") { savedRows() }.toFuture()
        mayCommit.tryEmitEmpty()

        assertThat(seenByNextHolder).succeedsWithin(Await.PATIENCE).isEqualTo(0)
    }

    @Test
    fun depositCommitsUnderTheLock() = fixture.booking {
        deposit(afterSave = Mono.empty()).block(Await.PATIENCE)

        val seenByNextHolder = locks.withLockCallable("account:7") { savedRows() }.toFuture()
        assertThat(seenByNextHolder).succeedsWithin(Await.PATIENCE).isEqualTo(1)
    }

    @Test
    fun depositRollsBackAfterAPauseThatOutlastsItsLease() = fixture.booking {
        assertThatThrownBy { deposit(afterSave = pause).block(Await.PATIENCE) }
            .isInstanceOf(LockLostException::class.java)

        val seenByNextHolder = locks.withLockCallable("account:7") { savedRows() }.toFuture()
        assertThat(seenByNextHolder).succeedsWithin(Await.PATIENCE).isEqualTo(0)
    }

    private fun savedRows() = fixture.seatsOf("stale").size

    /** Unconfined, so that a cancel has reached the lock when `dispose` returns. */
    private fun Booking.deposit(afterSave: Mono<Void>): Mono<Unit> {
        val balances = object : Balances {
            override suspend fun find(id: String) = 0L

            override suspend fun save(id: String, balance: Long) {
                write.then(afterSave).awaitSingleOrNull()
            }
        }
        return mono(Dispatchers.Unconfined) { Deposits(locks, operator, balances).deposit("7", 10) }
    }
}
