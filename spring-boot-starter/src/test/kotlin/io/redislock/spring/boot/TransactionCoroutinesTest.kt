package io.redislock.spring.boot

import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.transaction.annotation.Transactional
import reactor.core.publisher.Mono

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
    fun cancelDuringTheCommitWaitsForIt(kind: String) {
        runner().withBean(Ledger::class.java).run { context ->
            steps.pause("commit")
            cancelDuring("commit", call(kind, context.getBean(Ledger::class.java)))

            assertHeldDuring("commit", context)
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release")
        }
    }

    private fun call(
        kind: String,
        ledger: Ledger,
    ): Mono<Any> =
        mono {
            when (kind) {
                "suspend" -> ledger.lockedTransaction(work)
                "called" -> ledger.locked { ledger.transaction(work) }
                else -> ledger.lockedFlow(work).toList()
            }
        }

    open class Ledger {
        @Locked("'account'")
        open suspend fun locked(work: suspend () -> Unit) = work()

        @Transactional
        open suspend fun transaction(work: Mono<Void>) {
            work.awaitSingleOrNull()
        }

        @Locked("'account'")
        @Transactional
        open suspend fun lockedTransaction(work: Mono<Void>) = transaction(work)

        @Locked("'account'")
        @Transactional
        open fun lockedFlow(work: Mono<Void>): Flow<Int> =
            flow {
                emit(1)
                work.awaitSingleOrNull()
            }
    }
}
