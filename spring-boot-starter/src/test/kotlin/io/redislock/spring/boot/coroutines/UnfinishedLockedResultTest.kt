package io.redislock.spring.boot.coroutines

import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.test.InMemoryLocks
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeUnit
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatIllegalStateException
import org.junit.jupiter.api.Test
import reactor.core.publisher.Mono

/** A suspending `@Locked` function that returns its work instead of doing it. */
class UnfinishedLockedResultTest {
    private val runner = Contexts.runner().withPropertyValues("redislock.in-memory=true").withBean(Bank::class.java)

    @Test
    fun concurrentFuturesLoseNoUpdate() {
        runner.run { context ->
            val bank = context.getBean(Bank::class.java)
            val balance = AtomicInteger()

            runBlocking { List(200) { async { bank.deposit(balance) } }.awaitAll() }.forEach { it.get() }

            assertThat(balance).hasValue(200)
        }
    }

    @Test
    fun publisherFailsTheCall() {
        runner.run { context ->
            val bank = context.getBean(Bank::class.java)

            assertThatIllegalStateException()
                .isThrownBy { runBlocking<Any> { bank.any { Mono.fromSupplier { 1 } } } }
                .withMessageContaining("would run without the lock")
        }
    }

    @Test
    fun lazyDeferredRunsUnderTheLock() {
        runner.run { context ->
            val locks = context.getBean(InMemoryLocks::class.java)

            runBlocking {
                val lazy = async(start = CoroutineStart.LAZY) { locks.holds().size }

                assertThat(context.getBean(Bank::class.java).any { lazy }.await()).isEqualTo(1)
            }
        }
    }

    open class Bank {
        @Locked("'account'", waitAtMost = "30s")
        open suspend fun deposit(balance: AtomicInteger): CompletableFuture<Void> {
            val read = balance.get()
            val later = CompletableFuture.delayedExecutor(2, TimeUnit.MILLISECONDS)
            return CompletableFuture.runAsync({ balance.set(read + 1) }, later)
        }

        @Locked("'account'")
        open suspend fun <T> any(work: () -> T): T = work()
    }
}
