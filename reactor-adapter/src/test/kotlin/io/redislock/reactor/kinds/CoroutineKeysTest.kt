package io.redislock.reactor.kinds

import io.redislock.LockLostException
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.withLocksAndAwait
import io.redislock.reactor.withLocksAsFlow
import java.time.Duration
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.toList
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

/** Several keys around a block or a flow. `CoroutineWorkTest` has the ways in which they end. */
internal class CoroutineKeysTest {
    private val virtual = VirtualLocks()
    private val locks = virtual.locks

    @AfterEach
    fun realTime() = virtual.close()

    @Test
    fun blockGetsTheLockOfEachKey() =
        coroutineTest {
            locks.withLocksAndAwait(listOf("b", "a", "b"), locks.defaults().fenced()) { held ->
                assertThat(held.keys).containsExactly("a", "b")
                for ((key, lock) in held) {
                    assertThat(virtual.store.value(key)).contains(lock.value())
                    assertThat(lock.fencingToken()).isPresent()
                }
            }
        }

    @Test
    fun maximumHoldCountsWhileTheBlockRuns() =
        coroutineTest {
            locks.withLocksAndAwait(listOf("a", "b"), locks.defaults().autoRenew(Duration.ofSeconds(3))) { held ->
                virtual.pass(Duration.ofSeconds(1))
                assertThat(held.values.map { it.remaining() }).containsOnly(Duration.ofSeconds(2))
            }
        }

    @Test
    fun flowKeepsNullsAndTheKeysOfTheCall() =
        coroutineTest {
            val keys = mutableListOf("a", "b")
            val sizes = locks.withLocksAsFlow(keys) { flowOf(null, it.size) }
            keys.clear()

            assertThat(sizes.toList()).containsExactly(null, 2)
            failureOf<IllegalArgumentException> { locks.withLocksAndAwait(keys) { } }
        }

    @Test
    fun cancelHalfWayReleasesTheFirstKey() {
        virtual.store.put("b", "other", null)
        val call = start()
        assertThat(virtual.store.value("a")).isPresent()

        call.cancel(null)

        assertThat(virtual.store.value("a")).isEmpty()
    }

    @Test
    fun lossNamesItsKeyAndReleasesTheOther() =
        coroutineTest {
            val call = start()

            virtual.store.delete("b")
            virtual.pass(Duration.ofMinutes(1))

            assertThat(failureOf<LockLostException> { call.await() }.key()).isEqualTo("b")
            assertThat(virtual.store.value("a")).isEmpty()
        }

    private fun start() =
        CoroutineScope(Dispatchers.Unconfined).async {
            locks.withLocksAndAwait<Unit>(listOf("a", "b")) { awaitCancellation() }
        }
}
