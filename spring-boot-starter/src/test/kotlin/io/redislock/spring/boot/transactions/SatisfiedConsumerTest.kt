package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.transactions.LedgerApplication.Ledger
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactive.awaitFirst
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.SoftAssertions.assertSoftly
import org.junit.jupiter.api.Test
import org.springframework.transaction.reactive.TransactionContextManager
import org.springframework.transaction.reactive.transactional
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.core.scheduler.Schedulers
import reactor.test.scheduler.VirtualTimeScheduler

/**
 * A consumer that has taken what it wanted waits for late statements only if one can follow. Reactor's clock stands
 * still here, so a call that waits for them does not end.
 */
internal class SatisfiedConsumerTest {
    enum class Consumer(val take: LedgerApplication.(Flux<Int>) -> Mono<*>) {
        NEXT({ operator.transactional(it).next() }),
        HAS_ELEMENTS({ operator.transactional(it).hasElements() }),
        NEXT_OF_METHOD({ required.flux(it).next() }),
        NEXT_OF_JOINED_METHOD({ operator.transactional(required.flux(it)).next() }),
        AWAIT_FIRST({ mono(Dispatchers.Unconfined) { operator.transactional(it).awaitFirst() } }),
        FIRST({ mono(Dispatchers.Unconfined) { it.asFlow().transactional(operator).first() } }),
        FIRST_OF_METHOD({ mono(Dispatchers.Unconfined) { required.flow(it.asFlow()).first() } }),
    }

    @Test
    fun consumerOfAQueryDoesNotWait() = withStoppedClock {
        assertSoftly { softly ->
            for (consumer in Consumer.entries) {
                val ledger = ledgerWithARow()
                val query = ledger.select().concatWith(Flux.never())

                val call = ledger.start(locks.withLock(ledger.key) { consumer.take(this, query).then(ledger.write(2)) })

                softly.assertThat(call).`as`("$consumer").succeedsWithin(Await.PATIENCE)
            }
        }
    }

    @Test
    fun rollbackWaitsForAThreadThatHasLookedUpTheTransaction() = withStoppedClock { clock ->
        val rolledBack = CompletableFuture<Unit>()
        val ledger = Ledger { if (it.startsWith("ROLLBACK")) rolledBack.complete(Unit) }
        val lookedUp = CompletableFuture<Unit>()
        val otherBranch = TransactionContextManager.currentContext().doOnNext { lookedUp.complete(Unit) }
            .then(Mono.never<Int>()).subscribeOn(Schedulers.fromExecutor { Thread(it).start() })
        val element = Sinks.one<Int>()
        val stream = operator.transactional(Flux.merge(element.asMono(), otherBranch))
        val call = ledger.start(locks.withLock(ledger.key) { stream.next() })
        assertThat(lookedUp).succeedsWithin(Await.PATIENCE)

        element.tryEmitValue(1)

        assertThat(rolledBack).isNotDone()
        Await.until("the rollback") {
            clock.advanceTimeBy(Duration.ofMillis(1)) // The margin begins only when subscribe() has returned.
            rolledBack.isDone
        }
        assertThat(call).succeedsWithin(Await.PATIENCE)
    }

    @Test
    fun cancelHandlerOfTheStreamCommitsNothing() = LedgerApplication.run {
        val ledger = Ledger()
        val body = Flux.usingWhen(
            ledger.write(1).thenReturn(0),
            { ledger.select().concatWith(Flux.never()) },
            { ledger.write(2).then(ledger.write(3)) },
        )

        val call = ledger.start(locks.withLock(ledger.key) { operator.transactional(body).next() })

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertThat(ledger.committedRows()).isEmpty()
    }

    private fun LedgerApplication.ledgerWithARow() = Ledger().also { it.write(1).block(Await.PATIENCE) }

    private fun withStoppedClock(test: LedgerApplication.(VirtualTimeScheduler) -> Unit) = LedgerApplication.run {
        try {
            test(VirtualTimeScheduler.getOrSet())
        } finally {
            VirtualTimeScheduler.reset()
        }
    }
}
