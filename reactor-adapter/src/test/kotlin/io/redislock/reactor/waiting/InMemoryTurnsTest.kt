package io.redislock.reactor.waiting

import io.redislock.LockUnavailableException
import io.redislock.reactor.HoldingDispatcher
import io.redislock.reactor.withLockAndAwait
import io.redislock.test.InMemoryLocks
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.launch
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test

/** All coroutines share one thread, and nothing waits for real time, as under `runTest`. */
internal class InMemoryTurnsTest {
    private val locks = InMemoryLocks()
    private val dispatcher = HoldingDispatcher()
    private val scope = CoroutineScope(dispatcher)

    @Test
    fun longStreakOnOneKeyNeedsNoTimer() {
        var balance = 0
        repeat(10) {
            scope.launch {
                locks.withLockAndAwait("account") {
                    val before = balance
                    yield()
                    Thread.sleep(10) // A slow machine makes the streak outlast a time slice.
                    balance = before + 1
                }
            }
        }

        dispatcher.runUntilIdle()

        assertThat(balance).isEqualTo(10)
    }

    @Test
    fun refusedCoroutineLetsTheOthersRun() {
        locks.makeUnavailable()
        var refusals = 0
        scope.launch {
            while (refusals < 100) {
                try {
                    return@launch locks.withLockAndAwait("key") { }
                } catch (_: LockUnavailableException) {
                    refusals++
                }
            }
        }
        scope.launch { locks.makeAvailable() }

        dispatcher.runUntilIdle()

        assertThat(refusals).isEqualTo(1)
    }
}
