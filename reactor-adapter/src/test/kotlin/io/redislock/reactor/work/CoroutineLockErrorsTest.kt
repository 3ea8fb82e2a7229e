package io.redislock.reactor.work

import io.redislock.LockLostException
import io.redislock.LockNotAcquiredException
import io.redislock.LockOptions
import io.redislock.LockUnavailableException
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.isLockBusy
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.queryAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLocksOrNull
import io.redislock.test.InMemoryLocks
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.buffer
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.retry
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test

internal class CoroutineLockErrorsTest {
    private val locks = InMemoryLocks(LockOptions.defaults().noWait()).apply { makeBusy("busy") }
    private val unreachable = InMemoryLocks().apply { makeUnavailable() }

    /** Passes the failure through places where coroutines recover its stack trace, which copies it if they can. */
    private suspend fun recovered(call: suspend () -> Any): Throwable =
        failureOf<Throwable> { withContext(Dispatchers.Default) { async { mono { call() }.awaitSingle() }.await() } }

    private fun Throwable.busyAndUnavailable() = isLockBusy to isLockUnavailable

    @Test
    fun otherErrorsAreNeitherBusyNorUnavailable() = coroutineTest {
        val original = IllegalStateException("of the application")
        val copy = recovered { throw original }
        val lost = recovered {
            locks.withLockAndAwait("free") {
                locks.lose("free")
                awaitCancellation()
            }
        }

        assertThat(copy).describedAs("stack trace recovery is on in these tests").isNotSameAs(original)
        assertThat(copy.busyAndUnavailable()).isEqualTo(false to false)
        assertThat(lost).isInstanceOf(LockLostException::class.java)
        assertThat(lost.busyAndUnavailable()).isEqualTo(false to false)
    }

    @Test
    fun failureOfTheCallsOwnLockMatchesAfterRecovery() = coroutineTest {
        assertThat(recovered { locks.withLockAndAwait("busy") {} }.busyAndUnavailable()).isEqualTo(true to false)
        assertThat(recovered { unreachable.withLockAndAwait("key") {} }.busyAndUnavailable()).isEqualTo(false to true)
    }

    @Test
    fun failureOfALockInsideTheWorkDoesNotMatchAfterRecovery() = coroutineTest {
        val busy = recovered { locks.withLockAndAwait("free") { locks.withLockAndAwait("busy") {} } }
        val unavailable = recovered { locks.withLockAndAwait("free") { unreachable.withLockAndAwait("key") {} } }

        assertThat(busy).isInstanceOf(LockNotAcquiredException::class.java)
        assertThat(busy.busyAndUnavailable()).isEqualTo(false to false)
        assertThat(unavailable).isInstanceOf(LockUnavailableException::class.java)
        assertThat(unavailable.busyAndUnavailable()).isEqualTo(false to false)
    }

    @Test
    fun flowIsRetriedUntilItsLockIsAcquired() = coroutineTest {
        locks.makeUnavailable()

        val values = locks.withLockAsFlow("busy") { flowOf(1, 2) }.buffer()
            .retry(1) { it.isLockUnavailable.also { locks.makeAvailable() } }
            .retry(1) { it.isLockBusy.also { locks.makeFree("busy") } }
            .toList()

        assertThat(values).containsExactly(1, 2)
    }

    @Test
    fun flowThatHasBegunIsNotRetried() = coroutineTest {
        for (inner in listOf(locks, unreachable)) {
            var runs = 0
            val values = locks.withLockAsFlow("free") {
                flow {
                    emit(++runs)
                    inner.withLockAndAwait("busy") {}
                }
            }

            recovered { values.buffer().retry(3) { it.isLockBusy || it.isLockUnavailable }.toList() }

            assertThat(runs).isEqualTo(1)
        }
    }

    @Test
    fun severalKeysGiveNullOnlyIfOneOfThemIsBusy() = coroutineTest {
        assertThat(locks.withLocksOrNull(listOf("b", "a")) { held -> held.keys }).containsOnly("a", "b")
        assertThat(locks.withLocksOrNull<String>(listOf("a", "busy", "c")) { error("ran unlocked") }).isNull()
        assertThat(locks.queryAndAwait("a")).isNull()
        assertThat(locks.queryAndAwait("c")).isNull()

        failureOf<LockNotAcquiredException> { locks.withLocksOrNull(listOf("a")) { locks.withLockAndAwait("busy") {} } }
        failureOf<LockUnavailableException> { unreachable.withLocksOrNull(listOf("a", "b")) {} }
    }
}
