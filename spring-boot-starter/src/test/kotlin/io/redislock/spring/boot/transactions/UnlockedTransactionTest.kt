package io.redislock.spring.boot.transactions

import io.redislock.testsupport.Await
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CoroutineName
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.buffer
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOn
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatIllegalStateException
import org.junit.jupiter.api.Tag
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.transaction.annotation.Transactional

/** Without a lock, a transactional flow runs exactly as far ahead of its collector as without the starter. */
@Tag("slow")
@Tag("versions")
internal class UnlockedTransactionTest {
    enum class Operator(val apply: Flow<Int>.() -> Flow<Int>) {
        NONE({ this }),
        RENDEZVOUS({ buffer(0) }),
        SMALL_BUFFER({ flowOn(CoroutineName("rows")).buffer(10) }),
    }

    @ParameterizedTest
    @EnumSource
    fun failingCollectorRollsBack(operator: Operator) {
        assertThat(outcome(operator, starter = true))
            .isEqualTo(outcome(operator, starter = false))
            .startsWith("begin rollback")
    }

    private fun outcome(operator: Operator, starter: Boolean): String {
        val fixture = object : TransactionFixture() {}
        val inserted = AtomicInteger()
        fixture.runner().withPropertyValues("redislock.enabled=$starter").withBean(Rows::class.java).run { context ->
            val rows = operator.apply(context.getBean(Rows::class.java).insert(inserted))

            assertThatIllegalStateException().isThrownBy { runBlocking { rows.collect { error("collector") } } }
            Await.until("the transaction has ended") { fixture.steps.open() == 0L }
        }
        return "${fixture.steps.history()} after $inserted rows"
    }

    open class Rows {
        @Transactional
        open fun insert(inserted: AtomicInteger): Flow<Int> = flow { repeat(150) { emit(inserted.incrementAndGet()) } }
    }
}
