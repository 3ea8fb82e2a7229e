package io.redislock.spring.boot.transactions

import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.transactions.LedgerApplication.Ledger
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.future.await
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.condition.EnabledIfSystemProperty
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.dao.DataAccessResourceFailureException
import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.transaction.reactive.executeAndAwait
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.SignalType
import reactor.core.publisher.Sinks
import reactor.util.context.Context

/**
 * A cancelled transaction that waits for a connection or a row does not keep its caller or its lock waiting. The tests
 * of rows need PostgreSQL, because H2 blocks the caller's thread.
 */
@ExtendWith(OutputCaptureExtension::class)
internal class BlockedTransactionTest {
    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun transactionThatHasNotBegunIsNotAwaited(enclosed: Boolean) = LedgerApplication.run(LONG_EXPIRY) {
        val onlyConnection = secondDatabase.create().block(Await.PATIENCE)!!
        val ledger = Ledger()
        val optional = secondOperator.transactional(secondDatabase.write(ledger.id, 1))
        val work = optional.timeout(TIMEOUT, Mono.empty()).then(ledger.write(2))

        val call = ledger.start(locks.withLock(ledger.key) { if (enclosed) operator.transactional(work) else work })

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertThat(locks.query(ledger.key).block(Await.PATIENCE)).isNull()
        Mono.from(onlyConnection.close()).block(Await.PATIENCE)
        assertThat(secondDatabase.rows(ledger.id)).isEmpty()
        assertThat(ledger.committedRows()).containsExactly(2)
    }

    @Test
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    fun callerCommitsWhileACancelledTransactionWaitsForItsRow() = LedgerApplication.run(LONG_EXPIRY) {
        val ledger = Ledger().also { it.write(1).block(Await.PATIENCE) }
        val blocked = requiresNew.mono(ledger.replace(3).thenReturn(0)).timeout(TIMEOUT, Mono.empty())

        val call = ledger.start(locks.withLock(ledger.key) { operator.transactional(ledger.replace(2).then(blocked)) })

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertThat(ledger.committedRows()).containsExactly(2)
    }

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    @Tag("versions")
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    fun cleanUpThatWaitsForTheRollbackCommitsUnderTheLock(form: OperatorCoroutinesTest.Form, output: CapturedOutput) =
        LedgerApplication.run("redislock.expiry=1s") {
            val ledger = Ledger().also { it.write(1).block(Await.PATIENCE) }
            val updated = CompletableFuture<Unit>()
            val heldAfterCleanUp = CompletableFuture<Boolean>()
            val lateWrite = CompletableFuture<Throwable?>()
            val call = mono {
                locks.withLockAndAwait(ledger.key) { lock ->
                    form.run(this@run) {
                        try {
                            ledger.replace(2).awaitSingleOrNull()
                            updated.complete(Unit)
                            awaitCancellation()
                        } finally {
                            withContext(NonCancellable) {
                                ledger.replace(3).contextWrite { Context.empty() }.awaitSingleOrNull()
                                val late = runCatching { ledger.write(4).awaitSingleOrNull() }
                                lateWrite.complete(late.exceptionOrNull())
                                heldAfterCleanUp.complete(lock.isAcquired)
                            }
                        }
                    }
                }
            }.let(ledger::start)
            assertThat(updated).succeedsWithin(Await.PATIENCE)

            call.cancel(false)

            assertThat(heldAfterCleanUp).succeedsWithin(Await.PATIENCE).isEqualTo(true)
            assertThat(lateWrite.get()).isInstanceOf(DataAccessResourceFailureException::class.java)
            assertThat(ledger.committedRows()).containsExactly(3)
            assertThat(locks.withLock(ledger.key) { Mono.just("next holder") }.block(Await.PATIENCE)).isNotNull()
            assertThat(FlushedLog.read(output)).containsOnlyOnce("is rolled back although")
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    fun callerFailsIfTheCleanUpOfAJoinedCallWaitsForItsCommit() = LedgerApplication.run("redislock.expiry=1s") {
        val ledger = Ledger().also { it.write(1).block(Await.PATIENCE) }
        val cleanUp = requiresNew.mono(ledger.replace(3).thenReturn(0))
        val begun = Sinks.empty<Void>()
        val joined = mono {
            required.suspending {
                try {
                    begun.tryEmitEmpty()
                    awaitCancellation()
                } finally {
                    withContext(NonCancellable) { cleanUp.awaitSingleOrNull() }
                }
            }
        }
        val work = ledger.replace(2).then(joined.timeout(begun.asMono().then(Mono.delay(TIMEOUT)), Mono.empty()))

        val call = ledger.start(locks.withLock(ledger.key) { operator.transactional(work) })

        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withMessageContaining("has not stopped")
        assertThat(ledger.committedRows()).containsExactly(3)
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun cleanUpThatWaitsForTheTransactionsConnectionGetsIt() = LedgerApplication.run("redislock.expiry=1s") {
        val ledger = Ledger()
        val begun = CompletableFuture<Unit>()
        val lateWrite = CompletableFuture<Throwable?>()
        val body = suspend {
            try {
                secondDatabase.write(ledger.id, 1).awaitSingleOrNull()
                begun.complete(Unit)
                awaitCancellation()
            } finally {
                withContext(NonCancellable) {
                    secondDatabase.write(ledger.id, 2).contextWrite { Context.empty() }.awaitSingleOrNull()
                    delay(TIMEOUT.toMillis())
                    val late = runCatching { secondDatabase.write(ledger.id, 3).awaitSingleOrNull() }
                    lateWrite.complete(late.exceptionOrNull())
                }
            }
        }
        val call = ledger.start(locks.withLock(ledger.key) { mono { secondOperator.executeAndAwait<Int> { body() } } })
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        call.cancel(false)

        assertThat(locks.withLock(ledger.key) { Mono.just(lateWrite.isDone) }.block(Await.PATIENCE)!!).isTrue()
        assertThat(lateWrite.get()).isInstanceOf(DataAccessResourceFailureException::class.java)
        assertThat(secondDatabase.rows(ledger.id)).containsExactly(2)
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    fun bodyThatWritesOnLeavesItsConnectionToTheRollback() = LedgerApplication.run("redislock.expiry=1s") {
        val ledger = Ledger()
        val begun = CompletableFuture<ObservedDatabase.ObservedConnection>()
        val cleanedUp = CompletableFuture<Unit>()
        val body: suspend () -> Int = {
            withContext(NonCancellable) {
                begun.complete(ledger.currentConnection().awaitSingle())
                ledger.write(1).repeat().onErrorComplete().then().awaitSingleOrNull()
                requiresNew.mono(ledger.write(2).thenReturn(0)).awaitSingle().also { cleanedUp.complete(Unit) }
            }
        }
        val call = ledger.start(locks.withLock(ledger.key) { mono { required.suspending(body) } })
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        call.cancel(false)

        assertThat(cleanedUp).succeedsWithin(Await.PATIENCE)
        assertThat(ledger.committedRows()).containsExactly(2)
        assertThat(begun.get().wasClosedInTransaction).isFalse()
    }

    /** The work's pause lets a rollback that does not wait go first. */
    @Test
    @Tag("slow")
    @Tag("versions")
    fun consumersWorkFinishesAlthoughTheStreamDoesNotStop(output: CapturedOutput) =
        LedgerApplication.run("redislock.expiry=1s") {
            val ledger = Ledger()
            val begun = Sinks.empty<Void>()
            val overdue = Sinks.empty<Void>()
            val secondWrite = CompletableFuture<Void>()
            val rows = flow {
                try {
                    emit(1)
                    awaitCancellation()
                } finally {
                    withContext(NonCancellable) { secondWrite.await() }
                }
            }
            val work = ledger.write(1).doOnSuccess { begun.tryEmitEmpty() }.then(overdue.asMono())
                .then(Mono.delay(TIMEOUT)).then(ledger.write(2))
                .doOnSuccess(secondWrite::complete).doOnError(secondWrite::completeExceptionally)
            val finishing = locks.withLock("work", locks.defaults().finishOnCancel()) { work.thenReturn(0) }
            val consumed = requiresNew.flow(rows).asFlux().flatMap { finishing }
            val caller = required.lockedMono(ledger.key, consumed.takeUntilOther(begun.asMono()).last(0))
            val call = ledger.start(caller)
            Await.until("the stream is overdue") { "is rolled back although" in FlushedLog.read(output) }

            overdue.tryEmitEmpty()

            assertThat(secondWrite).succeedsWithin(Await.PATIENCE)
            assertThat(call).failsWithin(Await.PATIENCE)
            assertThat(ledger.committedRows()).isEmpty()
        }

    /** The clean-up's first statement waits on the connection, behind that of the consumer's work. */
    @Test
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    fun cleanUpOfAStreamIsNotAutoCommittedAfterItsConsumersWork() = LedgerApplication.run(LONG_EXPIRY) {
        val ledger = Ledger()
        val begun = Sinks.empty<Void>()
        val cleanedUp = CompletableFuture<SignalType>()
        val cleanUp = ledger.write(2).then(ledger.write(3)).then(ledger.write(4)).doFinally(cleanedUp::complete)
        val rows = Flux.usingWhen(
            Mono.just(0),
            { ledger.write(1).thenReturn(1).concatWith(Mono.never()) },
            { cleanUp.onErrorComplete() },
        )
        val sleep = DatabaseClient.create(database).sql("select pg_sleep(0.3)").then()
        val work = Mono.`when`(sleep, Mono.fromRunnable<Void> { begun.tryEmitEmpty() }).thenReturn(0)
        val finishing = locks.withLock("work", locks.defaults().finishOnCancel()) { work }
        val consumed = requiresNew.flux(rows).flatMap { finishing }

        val call = ledger.start(required.lockedMono(ledger.key, consumed.takeUntilOther(begun.asMono()).last(0)))

        assertThat(call).failsWithin(Await.PATIENCE)
        assertThat(cleanedUp).succeedsWithin(Await.PATIENCE)
        assertThat(ledger.committedRows()).isEmpty()
    }

    private companion object {
        const val LONG_EXPIRY = "redislock.expiry=10m"
        val TIMEOUT: Duration = Duration.ofMillis(300)
    }
}
