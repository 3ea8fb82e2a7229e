package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.transactions.LedgerApplication.Ledger
import io.redislock.testsupport.Await
import java.time.Duration
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.SoftAssertions.assertSoftly
import org.junit.jupiter.api.Test
import org.springframework.transaction.reactive.executeAndAwait
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.test.publisher.TestPublisher

/** The caller of a cancelled `NESTED` call goes on, and commits its own writes. Only PostgreSQL shows the races. */
internal class CancelledSavepointTest {
    enum class Form(val call: LedgerApplication.(Mono<Int>) -> Mono<Int>) {
        MONO({ nested.mono(it) }),
        FLUX({ nested.flux(it.flux()).single() }),
        OPERATOR({ nestedOperator.transactional(it) }),
        SUSPENDING({ mono(Dispatchers.Unconfined) { nested.suspending { it.awaitSingle() } } }),
        EXECUTE_AND_AWAIT({ body ->
            mono(Dispatchers.Unconfined) { nestedOperator.executeAndAwait { body.awaitSingle() } }
        }),
    }

    @Test
    fun savepointInsideASavepoint() = assertCommits(setOf(1, 4)) { outer, inner, ledger ->
        cancelAfter(ledger.write(3)) { outer.call(this, ledger.write(2).then(inner.call(this, it))) }
    }

    @Test
    fun savepointInsideAJoinedCall() = assertCommits(setOf(1, 2, 4)) { _, inner, ledger ->
        cancelAfter(ledger.write(3)) { required.mono(ledger.write(2).then(inner.call(this, it))) }
    }

    @Test
    fun savepointThatIsCancelledAtOnceAndFollowedByAnother() = assertCommits(setOf(1, 3, 4)) { first, second, ledger ->
        Mono.firstWithSignal(first.call(this, Mono.never()), Mono.just(0))
            .then(second.call(this, ledger.write(3).thenReturn(0)))
    }

    @Test
    fun bodyThatEndsOnAnotherThreadDuringItsCancel() = assertCommits(setOf(1, 3, 4)) { form, _, ledger ->
        val callerHasWritten = Sinks.empty<Void>()
        val end = TestPublisher.createNoncompliant<Int>(TestPublisher.Violation.DEFER_CANCELLATION)
        val other = Thread { end.complete() }
        val stall = Mono.defer { if (Thread.currentThread() === other) callerHasWritten.asMono() else Mono.empty() }
        val rest = end.mono().doOnCancel { other.apply { start() }.join() }
        ledger.currentConnection().doOnNext { it.beforeRollbackToSavepoint = stall }
            .then(cancelAfter(ledger.write(2), rest) { form.call(this, it) })
            .then(ledger.write(3)).doOnSuccess { callerHasWritten.tryEmitEmpty() }
    }

    /** Cancels the call when its body has made the write. */
    private fun cancelAfter(
        write: Mono<Void>,
        rest: Mono<Int> = Mono.never(),
        call: (body: Mono<Int>) -> Mono<Int>,
    ): Mono<Int> {
        val written = Sinks.empty<Void>()
        val body = write.then(rest.doOnSubscribe { written.tryEmitEmpty() })
        return call(body).timeout(written.asMono().then(Mono.delay(Duration.ofMillis(5))), Mono.just(0))
    }

    private fun assertCommits(rows: Set<Int>, steps: LedgerApplication.(Form, Form, Ledger) -> Mono<*>) =
        LedgerApplication.run {
            assertSoftly { softly ->
                for (one in Form.entries) {
                    for (other in Form.entries) {
                        val ledger = Ledger()
                        val body = ledger.write(1).then(steps(one, other, ledger)).then(ledger.write(4))
                        val caller = required.mono(body.thenReturn(0))

                        val ended = ledger.start(locks.withLock(ledger.key) { caller })

                        softly.assertThat(ended).`as`("$one, $other").succeedsWithin(Await.PATIENCE)
                        softly.assertThat(ledger.committedRows()).`as`("$one, $other").isEqualTo(rows)
                    }
                }
            }
        }
}
