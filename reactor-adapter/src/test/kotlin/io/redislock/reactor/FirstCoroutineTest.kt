package io.redislock.reactor

import io.redislock.reactor.support.VirtualLocks
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

/** Runs the README's coroutine. */
internal class FirstCoroutineTest {
    private val virtual = VirtualLocks()
    private val locks = virtual.locks

    // snippet: first-coroutine
    suspend fun pay(id: String) = locks.withLockAndAwait("order:$id") { charge(id) }
    // end

    private suspend fun charge(id: String) = "$id is charged under ${currentRedisLock()?.key()}"

    @AfterEach
    fun realTime() = virtual.close()

    @Test
    fun theBlockRunsUnderTheLock() =
        coroutineTest {
            assertThat(pay("7")).isEqualTo("7 is charged under order:7")
            assertThat(locks.holds()).isEmpty()
        }
}
