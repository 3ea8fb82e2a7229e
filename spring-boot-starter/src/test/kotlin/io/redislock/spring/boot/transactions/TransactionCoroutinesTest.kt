package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.Locked
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CountDownLatch
import java.util.concurrent.Executors
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.transaction.annotation.Propagation
import org.springframework.transaction.annotation.Transactional
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** Transactions of suspending functions and flows end before their lock is released. */
internal class TransactionCoroutinesTest : TransactionFixture() {
    @ParameterizedTest
    @ValueSource(strings = ["suspend", "called", "flow"])
    fun cancelDuringTheWorkWaitsForTheRollback(kind: String) {
        runner().withBean(Ledger::class.java).run { context ->
            steps.pause("rollback")
            cancelDuring("work", call(kind, context.getBean(Ledger::class.java)))

            assertHeldDuring("rollback", context)
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release")
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["suspend", "called", "flow"])
    @Tag("slow")
    @Tag("versions")
    fun cancelDuringTheCommitWaitsForIt(kind: String) {
        runner().withBean(Ledger::class.java).run { context ->
            steps.pause("commit")
            cancelDuring("commit", call(kind, context.getBean(Ledger::class.java)))

            assertHeldDuring("commit", context)
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release")
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["suspend", "called", "joined", "savepoint", "flow", "called flow"])
    @Tag("slow")
    @Tag("versions")
    fun rollbackWaitsForTheCoroutine(kind: String) {
        runner().withBean(Ledger::class.java).run { context ->
            val ledger = context.getBean(Ledger::class.java)
            steps.pause("credit")
            val transfer: suspend () -> Unit = {
                try {
                    work.awaitSingleOrNull()
                } finally {
                    withContext(NonCancellable) { steps.step("credit").awaitSingleOrNull() }
                }
            }
            cancelDuring("work", call(kind, ledger, transfer))

            assertThat(Await.within(Duration.ofMillis(150)) { "rollback" in steps.history() }).isFalse()
            steps.resume("credit")
            val ending = if (kind == "savepoint") "begin2 credit rollback rollback2" else "credit rollback"
            assertThat(steps.historyAtRelease()).isEqualTo("begin $ending release")
        }
    }

    @Test
    fun commitWaitsForAFinishingFlowWhoseCancelledCollectorHasNotRunYet() {
        runner().withBean(Ledger::class.java).run { context ->
            val ledger = context.getBean(Ledger::class.java)
            val thread = Executors.newSingleThreadExecutor()
            val threadFreed = CountDownLatch(1)
            val timeout = Sinks.empty<Void>()
            val collector = mono(thread.asCoroutineDispatcher()) {
                ledger.finishingFlow { work.awaitSingleOrNull() }.toList()
            }
            steps.pause("work")
            val call = context.getBean(Accounts::class.java)
                .lockedTransaction(collector.takeUntilOther(timeout.asMono())).toFuture()
            steps.awaitStart("work")
            thread.submit(threadFreed::await)

            timeout.tryEmitEmpty()
            threadFreed.countDown()
            steps.resume("work")

            assertThat(call).succeedsWithin(Await.PATIENCE)
            assertThat(steps.history().replace(" release", "")).isEqualTo("begin work commit")
            thread.shutdown()
        }
    }

    private fun call(
        kind: String,
        ledger: Ledger,
        work: suspend () -> Unit = { this.work.awaitSingleOrNull() },
    ): Mono<Any> =
        mono {
            when (kind) {
                "suspend" -> ledger.lockedTransaction(work)
                "called" -> ledger.locked { ledger.transaction(work) }
                "joined" -> ledger.lockedTransaction { ledger.transaction(work) }
                "savepoint" -> ledger.lockedTransaction { ledger.savepoint(work) }
                "called flow" -> ledger.locked { ledger.transactionFlow(work).toList() }
                else -> ledger.lockedFlow(work).toList()
            }
        }

    open class Ledger {
        @Locked("'account'")
        open suspend fun locked(work: suspend () -> Unit) = work()

        @Transactional
        open suspend fun transaction(work: suspend () -> Unit) = work()

        @Transactional(propagation = Propagation.NESTED)
        open suspend fun savepoint(work: suspend () -> Unit) = work()

        @Locked("'account'")
        @Transactional
        open suspend fun lockedTransaction(work: suspend () -> Unit) = work()

        @Locked("'account'")
        @Transactional
        open fun lockedFlow(work: suspend () -> Unit): Flow<Int> = transactionFlow(work)

        @Locked("'account'", reentrant = true, finishOnCancel = true)
        open fun finishingFlow(work: suspend () -> Unit): Flow<Int> = flow { work() }

        @Transactional
        open fun transactionFlow(work: suspend () -> Unit): Flow<Int> =
            flow {
                emit(1)
                work()
            }
    }
}
