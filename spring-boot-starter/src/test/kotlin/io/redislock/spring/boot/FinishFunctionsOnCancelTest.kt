package io.redislock.spring.boot

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.util.concurrent.Executors
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.TimeoutCancellationException
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.async
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.reactive.awaitLast
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withTimeout
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import reactor.core.publisher.Flux

/** Which Kotlin functions outlast a cancel under `redislock.finish-methods-on-cancel`. */
internal class FinishFunctionsOnCancelTest {
    private lateinit var locks: ReactiveRedisLocks

    @Test
    fun suspendingFunctionsWithoutAStreamFinish() =
        inApplication { functions ->
            assertFinishes { functions.unit(it) }
            assertFinishes { functions.list(it) }
        }

    @Test
    fun streamsStop() =
        inApplication { functions ->
            assertStops { functions.flowing(it).toList() }
            assertStops { functions.suspendingFlow(it).toList() }
            assertStops { functions.suspendingFlux(it).awaitLast() }
        }

    @Test
    fun stopOnCancelOptsOut() = inApplication { functions -> assertStops { functions.stopping(it) } }

    @Test
    fun withTimeoutWaitsForTheFunction() =
        inApplication { functions ->
            // The timer shares this thread, so it cannot fire before the call has acquired its lock.
            Executors.newSingleThreadScheduledExecutor().asCoroutineDispatcher().use { thread ->
                val work = Work()
                val timedOut = CompletableDeferred<Unit>()
                val call = async(thread) {
                    runCatching {
                        withTimeout(10) {
                            try {
                                functions.unit(work)
                            } finally {
                                timedOut.complete(Unit)
                            }
                        }
                    }
                }
                timedOut.await()

                assertThat(isLocked()).isTrue()
                assertThat(call.isCompleted).isFalse()
                work.mayEnd.complete(Unit)

                assertThat(call.await().exceptionOrNull()).isInstanceOf(TimeoutCancellationException::class.java)
                assertThat(work.finished.await()).isTrue()
                assertThat(isLocked()).isFalse()
            }
        }

    private suspend fun CoroutineScope.assertFinishes(function: suspend (Work) -> Unit) {
        val work = Work()
        val call = launch(Dispatchers.Unconfined) { function(work) }
        work.begun.await()

        call.cancel()

        assertThat(isLocked()).isTrue()
        work.mayEnd.complete(Unit)
        call.join()
        assertThat(work.finished.await()).isTrue()
        assertThat(isLocked()).isFalse()
    }

    private suspend fun CoroutineScope.assertStops(function: suspend (Work) -> Unit) {
        val work = Work()
        val call = launch { function(work) }
        work.begun.await()

        call.cancelAndJoin()

        assertThat(work.finished.await()).isFalse()
        Await.until("the release") { locks.query("key").block(Await.PATIENCE) == null }
    }

    private suspend fun isLocked() = locks.query("key").awaitSingleOrNull() != null

    private fun inApplication(test: suspend CoroutineScope.(Functions) -> Unit) {
        ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(LockedAutoConfiguration::class.java))
            .withPropertyValues("redislock.finish-methods-on-cancel=true")
            .withBean(InMemoryLocks::class.java)
            .withBean(Functions::class.java)
            .run { context ->
                locks = context.getBean(ReactiveRedisLocks::class.java)
                mono(Dispatchers.IO) { test(context.getBean(Functions::class.java)) }.block(Await.PATIENCE)
            }
    }

    class Work {
        val begun = CompletableDeferred<Unit>()
        val mayEnd = CompletableDeferred<Unit>()
        val finished = CompletableDeferred<Boolean>()

        suspend fun run() {
            begun.complete(Unit)
            finished.complete(runCatching { mayEnd.await() }.isSuccess)
        }
    }

    open class Functions {
        @Locked("'key'")
        open suspend fun unit(work: Work) = work.run()

        @Locked("'key'")
        open suspend fun list(work: Work): List<Unit> = listOf(work.run())

        @Locked("'key'", stopOnCancel = true)
        open suspend fun stopping(work: Work) = work.run()

        @Locked("'key'")
        open fun flowing(work: Work): Flow<Unit> = flow { emit(work.run()) }

        @Locked("'key'")
        open suspend fun suspendingFlow(work: Work): Flow<Unit> = flow { emit(work.run()) }

        @Locked("'key'")
        open suspend fun suspendingFlux(work: Work): Flux<Unit> = mono { work.run() }.flux()
    }
}
