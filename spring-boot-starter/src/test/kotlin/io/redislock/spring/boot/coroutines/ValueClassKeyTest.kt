package io.redislock.spring.boot.coroutines

import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import reactor.core.publisher.Mono

/** Kotlin boxes a value class in some signatures only, which can give one id two keys. */
@ExtendWith(OutputCaptureExtension::class)
internal class ValueClassKeyTest {
    private val id = AccountId(7)

    @Test
    fun boxedValueKeepsItsKeyAndIsLoggedOncePerMethod(log: CapturedOutput) {
        assertKeys("a:AccountId(v=7)") { listOf(each(listOf(id)), nullable(id), nullable(id), explicit(id)) }

        assertThat(FlushedLog.read(log).lines().filter { "value class" in it }).hasSize(3)
        assertThat(FlushedLog.read(log)).contains("#this.v", "#id?.v", "override fun toString() = v.toString()")
    }

    @Test
    fun unboxedValueKeepsItsKeyAndIsLoggedOncePerMethod(log: CapturedOutput) {
        assertKeys("a:7") { listOf(plain(id), plain(id), property(Payment(id)), mono { suspending(id) }) }

        assertThat(FlushedLog.read(log).lines().filter { "the underlying value of the value class" in it }).hasSize(3)
        assertThat(FlushedLog.read(log)).contains("#id.toString()", "#payment.from.toString()")
    }

    @Test
    fun privatePropertyIsNotSuggestedForTheKey(log: CapturedOutput) {
        assertKeys("a:no-7") { listOf(each(listOf(Decorated(7)))) }

        assertThat(FlushedLog.read(log)).contains("override fun toString() = n.toString()").doesNotContain("#this.n")
    }

    @Test
    fun suggestedSpellingsGiveTheKeyOfAPlainParameter(log: CapturedOutput) {
        assertKeys("a:7") {
            listOf(
                underlying(id),
                transparent(Transparent(7)),
                eachUnwrapped(listOf(id)),
                nullableUnwrapped(id),
                each(listOf(Transparent(7))),
            )
        }

        assertThat(FlushedLog.read(log)).doesNotContain("@Locked")
    }

    private fun assertKeys(expected: String, calls: Accounts.() -> List<Mono<String>>) {
        Contexts.on(RedisServer.shared()).withUserConfiguration(Accounts::class.java).run { context ->
            val keys = context.getBean(Accounts::class.java).calls().map { it.block(Await.PATIENCE) }
            assertThat(keys).containsOnly(expected)
        }
    }

    @JvmInline
    value class AccountId(val v: Long)

    @JvmInline
    value class Transparent(val v: Long) {
        override fun toString() = v.toString()
    }

    @JvmInline
    value class Decorated(private val n: Long) {
        override fun toString() = "no-$n"
    }

    data class Payment(val from: AccountId)

    open class Accounts {
        @Locked("'a:' + #id.toString()")
        open fun underlying(id: AccountId) = key()

        @Locked("'a:' + #id")
        open fun transparent(id: Transparent) = key()

        @Locked("'a:' + #payment.from")
        open fun property(payment: Payment) = key()

        @Locked("'a:' + #id")
        open suspend fun suspending(id: AccountId): String = key().awaitSingle()

        @Locked("'a:' + #id")
        open fun plain(id: AccountId) = key()

        @Locked("'a:' + #id")
        open fun nullable(id: AccountId?) = key()

        @Locked("'a:' + #id.toString()")
        open fun explicit(id: AccountId?) = key()

        @Locked("'a:' + #id?.v")
        open fun nullableUnwrapped(id: AccountId?) = key()

        @Locked(keys = ["#ids.!['a:' + #this]"])
        open fun each(ids: List<Any>) = key()

        @Locked(keys = ["#ids.!['a:' + #this.v]"])
        open fun eachUnwrapped(ids: List<AccountId>) = key()

        private fun key(): Mono<String> = RedisLock.current().map { it.key() }
    }
}
