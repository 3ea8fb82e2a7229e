package io.redislock.spring.boot.coroutines

import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.Refusal
import io.redislock.testsupport.RedisServer
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.SpringBootVersion

/** Spring 6 returns a `Result` in its box from a call that does not suspend, which makes a failure a success. */
internal class KotlinResultTest {
    private val runner = Contexts.on(RedisServer.shared())
    private val onBoot3 = SpringBootVersion.getVersion().startsWith("3.")

    @ParameterizedTest
    @ValueSource(classes = [LockedResult::class, ResultBesideLock::class, ResultInInterface::class])
    fun interceptedResultIsRefusedOnBoot3(bean: Class<*>) {
        runner.withUserConfiguration(bean).run { context ->
            assertThat(Refusal.linesOf(context)).hasSize(if (onBoot3) 1 else 0).allSatisfy { line ->
                assertThat(line).contains("kotlin.Result of [check]", "runCatching", "\"kotlin-result\"")
            }
        }
    }

    @Test
    fun anyAnnotationOfTheBeanAllowsItAndOnlyBoot3LosesTheFailure() {
        runner.withUserConfiguration(Allowed::class.java).run { context ->
            val bean = context.getBean(Allowed::class.java)

            assertThat(runUndispatched { bean.check().isSuccess }).isEqualTo(onBoot3)
        }
    }

    @Test
    fun recommendedFormAndResultsThatAreSafeKeepTheirFailure() {
        runner.withUserConfiguration(Safe::class.java, ResultOutsideInterface::class.java).run { context ->
            val bean = context.getBean(Safe::class.java)

            runUndispatched {
                assertThat(bean.nullable()?.isFailure).isTrue()
                assertThat(bean.notOpen().isFailure).isTrue()
                assertThat(bean.notSuspending().isFailure).isTrue()
                assertThat(bean.callsProtected()).isTrue()
                assertThat(runCatching { bean.plain() }.exceptionOrNull()).hasMessage("declined")
            }
        }
    }

    /** A call that the proxy has to dispatch suspends, and so hides the fault. */
    private fun <T> runUndispatched(block: suspend () -> T): T =
        runBlocking { async(Dispatchers.Unconfined, CoroutineStart.UNDISPATCHED) { block() }.await() }

    open class LockedResult {
        @Locked("'result'")
        open suspend fun check(): Result<String> = declined()
    }

    open class ResultBesideLock {
        @Locked("'result'")
        open suspend fun pay() = Unit

        open suspend fun check(): Result<String> = declined()
    }

    open class Allowed : ResultBesideLock() {
        @Locked("'result'", suppressWarnings = ["kotlin-result"])
        open suspend fun refund() = Unit
    }

    interface Paying {
        suspend fun pay()
    }

    interface Checking : Paying {
        suspend fun check(): Result<String>
    }

    open class ResultOutsideInterface :
        ResultBesideLock(),
        Paying

    open class ResultInInterface :
        ResultBesideLock(),
        Checking

    open class Safe {
        @Locked("'result'")
        open suspend fun plain(): String = declined().getOrThrow()

        open suspend fun nullable(): Result<String>? = declined()

        suspend fun notOpen(): Result<String> = declined()

        open fun notSuspending(): Result<String> = declined()

        open suspend fun callsProtected(): Boolean = onlyCalledOnThis().isFailure

        protected open suspend fun onlyCalledOnThis(): Result<String> = declined()
    }

    private companion object {
        fun declined(): Result<String> = Result.failure(IllegalStateException("declined"))
    }
}
