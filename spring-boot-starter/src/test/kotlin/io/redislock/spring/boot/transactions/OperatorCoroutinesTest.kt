package io.redislock.spring.boot.transactions

import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.transactions.LedgerApplication.Ledger
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.SoftAssertions.assertSoftly
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.springframework.transaction.reactive.executeAndAwait
import org.springframework.transaction.reactive.transactional
import reactor.core.publisher.Flux
import reactor.core.publisher.Hooks
import reactor.core.publisher.Mono

/**
 * The rollback of an operator waits for its cancelled coroutine. That needs private fields of Reactor, so these tests
 * fail on a version that lacks them.
 */
internal open class OperatorCoroutinesTest {
    enum class Form(val run: suspend LedgerApplication.(body: suspend () -> Int) -> Unit) {
        ANNOTATION({ body -> required.suspending(body) }),
        EXECUTE_AND_AWAIT({ body -> operator.executeAndAwait { body() } }),
        TRANSACTIONAL_FLOW({ body -> flow { emit(body()) }.transactional(operator).collect() }),
    }

    /** The ways to send a statement after a cancel. Each outlasts the margin that a rollback gives to any body. */
    enum class LateWrite(val run: suspend Ledger.(begun: () -> Unit) -> Unit) {
        IN_FINALLY({ begun ->
            try {
                begun()
                awaitCancellation()
            } finally {
                withContext(NonCancellable) { write(2).delaySubscription(LATE).awaitSingleOrNull() }
            }
        }),
        UNDER_NON_CANCELLABLE({ begun ->
            withContext(NonCancellable) {
                begun()
                delay(LATE.toMillis())
                write(2).awaitSingleOrNull()
            }
            awaitCancellation()
        }),
        AFTER_A_STEP_THAT_DOES_NOT_SUSPEND({ begun ->
            withContext(Dispatchers.IO) {
                begun()
                Thread.sleep(LATE.toMillis())
                write(2).awaitSingleOrNull()
            }
            awaitCancellation()
        }),
    }

    @Test
    fun statementAfterACancelIsRolledBack() = assertAllAreRolledBack { _, call -> call.cancel(false) }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun statementAfterALossIsRolledBackUnderReactorsHooks() {
        Hooks.onOperatorDebug()
        Hooks.enableAutomaticContextPropagation()
        try {
            assertAllAreRolledBack { ledger, _ -> lose(ledger.key) }
        } finally {
            Hooks.disableAutomaticContextPropagation()
            Hooks.resetOnOperatorDebug()
        }
    }

    @Test
    fun rollbackDoesNotWaitForACoroutineThatOthersShare() = LedgerApplication.run {
        val shared = flow<Int> { awaitCancellation() }.asFlux().share()
        val other = shared.subscribe()
        val ledger = Ledger()
        val begun = CompletableFuture<Unit>()
        val body = shared.doOnRequest { begun.complete(Unit) }
        val call = ledger.start(locks.withLockMany(ledger.key) { operator.transactional(body) })
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        call.cancel(false)

        assertThat(locks.withLock(ledger.key) { Mono.just("next holder") }.block(Await.PATIENCE)).isNotNull()
        other.dispose()
    }

    @Test
    fun flowThatWasNeverRequestedDoesNotDelayTheRollback() = LedgerApplication.run {
        val ledger = Ledger()
        val begun = CompletableFuture<Unit>()
        val unrequested = flow { emit(1) }.asFlux().doOnSubscribe { begun.complete(Unit) }
        val body = ledger.write(1).thenMany(Flux.just(0).concatWith(unrequested))
        val stream = locks.withLockMany(ledger.key) { operator.transactional(body) }
        val call = ledger.start(stream.concatMap({ Mono.never<Int>() }, 0))
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        call.cancel(false)

        assertThat(ledger.committedRows()).isEmpty()
        assertThat(locks.withLock(ledger.key) { Mono.just("next holder") }.block(Await.PATIENCE)).isNotNull()
    }

    private fun assertAllAreRolledBack(stop: LedgerApplication.(Ledger, CompletableFuture<*>) -> Unit) =
        LedgerApplication.run {
            val runs = Form.entries.flatMap { form -> LateWrite.entries.map { late -> form to late } }
                .associateWith { (form, late) -> startAndStop(form, late, stop) }

            assertSoftly { softly ->
                runs.forEach { (case, rows) -> softly.assertThat(rows()).`as`("$case").isEmpty() }
            }
        }

    /** Returns a function that waits for the end of the body, and reads the rows. */
    private fun LedgerApplication.startAndStop(
        form: Form,
        late: LateWrite,
        stop: LedgerApplication.(Ledger, CompletableFuture<*>) -> Unit,
    ): () -> Set<Int> {
        val ledger = Ledger()
        val begun = CompletableFuture<Unit>()
        val ended = CompletableFuture<Unit>()
        val body = suspend {
            try {
                ledger.write(1).awaitSingleOrNull()
                late.run(ledger) { begun.complete(Unit) }
                0
            } finally {
                ended.complete(Unit)
            }
        }
        val call = ledger.start(mono { locks.withLockAndAwait(ledger.key) { form.run(this@startAndStop, body) } })
        assertThat(begun).succeedsWithin(Await.PATIENCE)
        stop(ledger, call)
        return {
            assertThat(ended).succeedsWithin(Await.PATIENCE)
            ledger.committedRows()
        }
    }

    private companion object {
        val LATE: Duration = Duration.ofMillis(200)
    }
}
