package io.redislock.reactor.kinds

import io.redislock.LockNotAcquiredException
import io.redislock.reactor.RedisLock
import io.redislock.reactor.acquireAndAwait
import io.redislock.reactor.awaitValue
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.releaseAndAwait
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.whileLeaderAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLocksAndAwait
import java.time.Duration
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.onEach
import kotlinx.coroutines.flow.single
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource

/** A reentrant call finds the enclosing lease through coroutines, publishers and any mix of them. */
internal class CoroutineReentrancyTest {
    enum class Form { BLOCK, OTHER_DISPATCHER, FLOW, KEYS, MONO, FLUX }

    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val reentrant = locks.defaults().noWait().reentrant()

    @AfterEach
    fun realTime() = virtual.close()

    @ParameterizedTest
    @EnumSource
    fun everyFormJoinsEveryOther(outer: Form) =
        coroutineTest {
            locked(outer) { lease ->
                for (inner in Form.entries) {
                    assertThat(locked(inner) { it.value() }).isEqualTo(lease.value())
                    assertThat(virtual.store.value(KEY)).contains(lease.value())
                }
                "done"
            }

            assertThat(virtual.store.acquisitions()).isEqualTo(1)
            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    @Test
    fun keyIsReleasedAfterTheLastShare() =
        coroutineTest {
            val share = checkNotNull(locks.withLockAndAwait(KEY) { locks.acquireAndAwait(KEY, reentrant) })
            assertThat(virtual.store.value(KEY)).isPresent()

            share.releaseAndAwait()

            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    @Test
    fun neitherAnUnrelatedCoroutineNorACollectorJoins() =
        coroutineTest {
            val outside = this
            locks.withLockAndAwait(KEY) {
                assertThat(outside.async { locks.acquireAndAwait(KEY, reentrant) }.await()).isNull()
            }
            val joined = locks.withLockAsFlow(KEY) { flowOf(1) }.onEach { locks.withLockAndAwait(KEY, reentrant) { } }

            failureOf<LockNotAcquiredException> { joined.toList() }
        }

    @Test
    fun contextThatOutlivesItsLockAcquiresAnew() =
        coroutineTest {
            val stale = locks.withLockAndAwait(KEY) { coroutineContext.minusKey(Job) }

            withContext(stale) { locked(Form.BLOCK) { it.value() } }

            assertThat(virtual.store.acquisitions()).isEqualTo(2)
        }

    @Test
    fun leaderStandsAgainAfterALossInAJoinedBlock() {
        var terms = 0
        CoroutineScope(Dispatchers.Unconfined).launch {
            locks.whileLeaderAndAwait(KEY) {
                locks.withLockAndAwait(KEY, reentrant) { if (++terms == 1) awaitCancellation() }
            }
        }

        virtual.store.delete(KEY)
        virtual.pass(Duration.ofMinutes(1))

        assertThat(terms).isEqualTo(2)
        assertThat(virtual.store.value(KEY)).isEmpty()
    }

    private suspend fun locked(
        form: Form,
        work: suspend (RedisLock) -> String,
    ): String? =
        when (form) {
            Form.BLOCK -> locks.withLockAndAwait(KEY, reentrant) { work(it) }
            Form.OTHER_DISPATCHER -> withContext(Dispatchers.IO) { locked(Form.BLOCK, work) }
            Form.FLOW -> locks.withLockAsFlow(KEY, reentrant) { flow { emit(work(it)) } }.single()
            Form.KEYS -> locks.withLocksAndAwait(listOf(KEY), reentrant) { work(it.getValue(KEY)) }
            Form.MONO -> locks.withLock(KEY, reentrant) { mono(Dispatchers.Unconfined) { work(it) } }.awaitValue()
            Form.FLUX -> {
                val values = locks.withLockMany(KEY, reentrant) { mono(Dispatchers.Unconfined) { work(it) } }
                values.last().awaitValue()
            }
        }

    private companion object {
        const val KEY = "key"
    }
}
