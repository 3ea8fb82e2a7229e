package io.redislock.reactor.threads

import io.lettuce.core.RedisClient
import io.redislock.LockUnavailableException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.acquireAndAwait
import io.redislock.reactor.awaitUntil
import io.redislock.reactor.queryAndAwait
import io.redislock.reactor.releaseAndAwait
import io.redislock.reactor.support.Deployment
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.takeAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLocksAndAwait
import io.redislock.testsupport.Await
import io.redislock.testsupport.FaultProxy
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.Executors
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.cancel
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.future.await
import kotlinx.coroutines.future.future
import kotlinx.coroutines.isActive
import kotlinx.coroutines.launch
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.junit.jupiter.params.provider.ValueSource
import reactor.core.publisher.Mono

/** Workers that put a refused task back into their channel suspend nowhere but in the lock call. */
internal class CoroutineRetryLoopTest {
    enum class Call(val run: suspend ReactiveRedisLocks.(key: String) -> Any?) {
        WITH_LOCK({ withLockAndAwait(it) { } }),
        WITH_LOCKS({ withLocksAndAwait(listOf(it, "$it:b")) { } }),
        TAKE({ takeAndAwait(it, "ours", Await.PATIENCE) }),
        RELEASE({ releaseAndAwait(it, "ours") }),
        QUERY({ queryAndAwait(it) }),
    }

    @JvmField
    @RegisterExtension
    val deployment = Deployment()

    private val proxy = deployment.closeAfterTest(FaultProxy.to(RedisServer.shared()))
    private val locks = deployment.locks(
        ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create(proxy.uri())))
            .closeTimeout(Duration.ofMillis(100)),
    )
    private val scope = CoroutineScope(Dispatchers.Default)
    private val oneThread = deployment.closeAfterTest(Executors.newSingleThreadExecutor().asCoroutineDispatcher())
    private val key = UUID.randomUUID().toString()

    @AfterEach
    fun stopWorkers() = scope.cancel()

    @Test
    fun runningTaskFinishesWhileTheLocksClose() {
        val begun = CompletableFuture<Unit>()
        val lastStep = CompletableDeferred<String>()
        val running = scope.future { locks.withLockAndAwait(key) { lastStep.also { begun.complete(Unit) }.await() } }
        assertThat(begun).succeedsWithin(Await.PATIENCE)
        val closed = locks.close().toFuture()

        startRefusedWorkers(Call.WITH_LOCK)
        lastStep.complete("done")

        assertThat(running).succeedsWithin(Await.PATIENCE).isEqualTo("done")
        assertThat(closed).succeedsWithin(Await.PATIENCE)
    }

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    fun unrelatedCoroutineRunsInAnOutage(call: Call) {
        proxy.refuse(true)
        proxy.cut()
        awaitUntil("the outage is known") {
            runCatching { locks.acquire(key).block(Duration.ofMillis(100)) }.exceptionOrNull()?.message.orEmpty()
                .contains("unavailable: Redis cannot be reached")
        }

        startRefusedWorkers(call)

        assertThat(scope.future { "ran" }).succeedsWithin(Await.PATIENCE).isEqualTo("ran")
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun holderRunsBesideALoopOnItsBusyKey(bareHandle: Boolean) {
        val noWait = locks.defaults().noWait()
        suspend fun tryOnce(): Boolean =
            if (bareHandle) {
                locks.acquireAndAwait(key, noWait)?.releaseAndAwait() == true
            } else {
                runCatching { locks.withLockAndAwait(key, noWait) { } }.isSuccess
            }

        val served = scope.future(oneThread) {
            val held = checkNotNull(locks.acquireAndAwait(key))
            val waiter = locks.withLock(key) { Mono.just(true) }.toFuture()
            locks.queryAndAwait(key) // The waiter's own attempt is answered first.
            launch { held.releaseAndAwait() }
            while (!tryOnce()) ensureActive()
            waiter.await()
        }

        assertThat(served).succeedsWithin(Await.PATIENCE).isEqualTo(true)
    }

    @ParameterizedTest
    @EnumSource
    fun loopOnClosedLocksYields(call: Call) {
        locks.close().block(Await.PATIENCE)

        val ended = scope.future(oneThread) {
            val other = launch { }
            while (!other.isCompleted) {
                ensureActive()
                assertThat(runCatching { call.run(locks, key) }.exceptionOrNull())
                    .isInstanceOf(LockUnavailableException::class.java)
            }
        }

        assertThat(ended).succeedsWithin(Await.PATIENCE)
    }

    @Test
    fun loopOnATakenKeyYieldsInMemory() {
        VirtualLocks().use { virtual ->
            val taken = scope.future(oneThread) {
                virtual.locks.takeAndAwait(key, "theirs", Await.PATIENCE)
                launch { virtual.locks.releaseAndAwait(key, "theirs") }
                while (!virtual.locks.takeAndAwait(key, "ours", Await.PATIENCE)) ensureActive()
                virtual.locks.queryAndAwait(key)
            }

            assertThat(taken).succeedsWithin(Await.PATIENCE).isEqualTo("ours")
        }
    }

    private fun startRefusedWorkers(call: Call) {
        val workers = 4 * Runtime.getRuntime().availableProcessors()
        val tasks = Channel<String>(Channel.UNLIMITED)
        val refusals = AtomicInteger()
        repeat(workers) { tasks.trySend("$key:$it") }
        repeat(workers) {
            scope.launch {
                while (isActive) {
                    val task = tasks.receive()
                    try {
                        call.run(locks, task)
                    } catch (_: LockUnavailableException) {
                        refusals.incrementAndGet()
                        tasks.send(task)
                    }
                }
            }
        }
        awaitUntil("the workers are in their loops") { refusals.get() > 50 * workers }
    }
}
