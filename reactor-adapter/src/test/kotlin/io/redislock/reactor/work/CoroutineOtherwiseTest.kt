package io.redislock.reactor.work

import io.redislock.LockNotAcquiredException
import io.redislock.LockUnavailableException
import io.redislock.RedisLockException
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLockOrNull
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.toList
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

internal class CoroutineOtherwiseTest {
    private val virtual = VirtualLocks()
    private val locks = virtual.locksWith(virtual.locks.defaults().noWait())

    @AfterEach
    fun realTime() = virtual.close()

    @Test
    fun nullOnlyIfItsOwnLockIsBusy() =
        coroutineTest {
            virtual.store.put("busy", "another", null)

            assertThat(locks.withLockOrNull("free") { "done" }).isEqualTo("done")
            assertThat(locks.withLockOrNull("busy") { "done" }).isNull()
            assertThat(runCatching { locks.withLockOrNull("free") { locks.withLockAndAwait("busy") {} } }.failure())
                .isInstanceOf(LockNotAcquiredException::class.java)
            virtual.store.unreachable(true)
            assertThat(runCatching { locks.withLockOrNull("free") {} }.failure())
                .isInstanceOf(LockUnavailableException::class.java)
        }

    @Test
    fun busyLockInsideAFlowIsNotItsOwn() =
        coroutineTest {
            virtual.store.put("busy", "another", null)
            val values = locks.withLockAsFlow("free") { flow { emit(locks.withLockAndAwait("busy") { 1 }) } }

            val failure = runCatching { values.toList() }.failure()

            assertThat(failure).isInstanceOf(LockNotAcquiredException::class.java)
            assertThat(RedisLockException.busy().test(failure)).isFalse()
        }

    private fun Result<*>.failure(): Throwable = checkNotNull(exceptionOrNull())
}
