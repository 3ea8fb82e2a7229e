package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.transactions.LedgerApplication.Ledger
import io.redislock.testsupport.Await
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.SoftAssertions.assertSoftly
import org.junit.jupiter.api.Test
import org.reactivestreams.Subscription
import org.springframework.transaction.reactive.transactional
import reactor.core.publisher.BaseSubscriber
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** A consumer that cancels a transactional call meets the same with a lock as without one. */
internal class CancelledStreamTest {
    /** Each writes row 1 after a savepoint, unless it is cancelled before that. */
    enum class CancelledCall(val run: LedgerApplication.(Ledger) -> Mono<*>) {
        TAKE({ nested.flux(it.writeAndEmit()).take(1).then() }),
        TAKE_FROM_OPERATOR({ nestedOperator.transactional(it.writeAndEmit()).take(1).then() }),
        TAKE_FROM_JOINED_CALL({ nested.flux(required.flux(it.writeAndEmit())).take(1).then() }),
        FIRST({ mono(Dispatchers.Unconfined) { nested.flow(it.writeAndEmitInFlow()).first() } }),
        FIRST_FROM_OPERATOR({
            mono(Dispatchers.Unconfined) { it.writeAndEmitInFlow().transactional(nestedOperator).first() }
        }),
        CANCEL_AT_ONCE({ Mono.firstWithSignal(nested.mono(it.write(1).then(Mono.never())), Mono.just(0)) }),
    }

    @Test
    fun rollbackToTheSavepointPrecedesTheCallersNextWrite() = LedgerApplication.run {
        assertSoftly { softly ->
            for (call in CancelledCall.entries) {
                for (locked in listOf(false, true)) {
                    val ledger = Ledger()
                    val cancelled = Mono.defer { call.run(this, ledger) }
                    val caller = required.mono(cancelled.then(ledger.write(2)).thenReturn(0))

                    val ended = ledger.start(if (locked) locks.withLock(ledger.key) { caller } else caller)

                    assertThat(ended).`as`("$call, locked: $locked").succeedsWithin(Await.PATIENCE)
                    softly.assertThat(ledger.committedRows()).`as`("$call, locked: $locked").containsExactly(2)
                }
            }
        }
    }

    @Test
    fun cancelDoesNotDriveTheSourceToItsEnd() = LedgerApplication.run {
        for (transactional in listOf<(Flux<Int>) -> Flux<Int>>(required::flux, operator::transactional)) {
            for (locked in listOf(false, true)) {
                val generated = AtomicInteger()
                val stream = transactional(Flux.generate<Int> { it.next(generated.incrementAndGet()) }.take(10_000))
                val consumer = FirstElementOnly()
                (if (locked) locks.withLockMany("key") { stream } else stream).subscribe(consumer)
                assertThat(consumer.element).succeedsWithin(Await.PATIENCE)

                consumer.cancel()

                locks.withLock("key") { Mono.just(it) }.block(Await.PATIENCE)
                assertThat(generated).hasValue(1)
            }
        }
    }

    private class FirstElementOnly : BaseSubscriber<Int>() {
        val element = CompletableFuture<Int>()

        override fun hookOnSubscribe(subscription: Subscription) = request(1)

        override fun hookOnNext(value: Int) {
            element.complete(value)
        }
    }

    private companion object {
        fun Ledger.writeAndEmit(): Flux<Int> = write(1).thenMany(Flux.just(1)).concatWith(Flux.never())

        fun Ledger.writeAndEmitInFlow() = flow {
            write(1).awaitSingleOrNull()
            emit(1)
            awaitCancellation()
        }
    }
}
