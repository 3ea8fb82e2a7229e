package io.redislock.reactor.work

import io.redislock.reactor.RedisLock
import io.redislock.reactor.awaitValue
import io.redislock.reactor.closeAndAwait
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import kotlin.coroutines.ContinuationInterceptor
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CoroutineName
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.catch
import kotlinx.coroutines.flow.emitAll
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.flowOn
import kotlinx.coroutines.flow.onEach
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactor.ReactorContext
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import reactor.util.context.Context

/** A flow under a lock behaves as it does without one. [CoroutineWorkTest] has the ways in which it ends. */
internal class WithLockAsFlowTest {
    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val stored = mutableListOf<String?>()

    @AfterEach
    fun realTime() = virtual.close()

    fun exclusively(rows: Flow<String?>): Flow<String?> =
        locks.withLockAsFlow("import") {
            rows.onEach { row -> store(row) }
        }

    @Test
    fun eachCollectionLocksAndKeepsNulls() =
        coroutineTest {
            val rows = exclusively(flowOf("a", null, "c"))
            assertThat(virtual.store.acquisitions()).isZero()

            repeat(2) { assertThat(rows.toList()).containsExactly("a", null, "c") }

            assertThat(virtual.store.acquisitions()).isEqualTo(2)
        }

    @Test
    fun flowRunsInTheContextOfItsCollector() =
        coroutineTest {
            val contexts = locks.withLockAsFlow("import") { flow { emit(currentCoroutineContext()) } }

            val context = contexts.flowOn(Dispatchers.IO + CoroutineName("collector")).first()

            assertThat(context[CoroutineName]?.name).isEqualTo("collector")
            assertThat(context[ContinuationInterceptor]).isSameAs(Dispatchers.IO)
        }

    @Test
    fun nothingIsReadAhead() =
        coroutineTest {
            exclusively(flowOf("a", "b", "c")).onEach { yield() }.first()

            assertThat(stored).containsExactly("a")
            assertThat(virtual.store.value("import")).isEmpty()
        }

    @Test
    fun finishOnCancelDropsTheRemainingElements() =
        coroutineTest {
            val options = locks.defaults().finishOnCancel()
            val rows = locks.withLockAsFlow("import", options) { flowOf("a", "b", "c").onEach(::store) }

            assertThat(rows.first()).isEqualTo("a")
            assertThat(stored).containsExactly("a", "b", "c")
        }

    @Test
    fun lossWhileTheCollectorIsBusyCanBeCaught() =
        coroutineTest {
            val rows = exclusively(flowOf("a", "b")).catch { emit(it.javaClass.simpleName) }
            val closing =
                rows.onEach {
                    locks.closeAndAwait()
                    yield()
                }

            assertThat(closing.toList()).containsExactly("a", "LockLostException")
        }

    @Test
    fun cancellationFromWithinReachesTheCollector() =
        coroutineTest {
            val rows = exclusively(flow { throw CancellationException("timed out") })

            assertThat(failureOf<CancellationException> { rows.toList() }).hasMessage("timed out")
        }

    @Test
    fun nestedBlocksCanCollectAndEmitWithOrWithoutAReactorContext() =
        coroutineTest {
            val current = flow { emit(RedisLock.current().awaitValue()?.key()) }
            val keys =
                flow {
                    locks.withLockAndAwait("outer") {
                        emitAll(current)
                        locks.withLockAndAwait("inner") { emitAll(current.flowOn(Dispatchers.IO)) }
                        emit(CoroutineScope(Dispatchers.IO).async(coroutineContext) { current.first() }.await())
                    }
                    emitAll(current)
                }

            for (context in listOf(CoroutineName("plain"), ReactorContext(Context.of("user", "u")))) {
                assertThat(keys.flowOn(context).toList()).containsExactly("outer", "inner", "outer", null)
            }
        }

    private fun store(row: String?) {
        assertThat(virtual.store.value("import")).isPresent()
        stored.add(row)
    }
}
