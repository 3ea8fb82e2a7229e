package io.redislock.reactor

import io.lettuce.core.RedisClient
import io.redislock.LockUnavailableException
import io.redislock.reactor.support.Deployment
import io.redislock.testsupport.Await
import io.redislock.testsupport.FaultProxy
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.cancel
import kotlinx.coroutines.channels.Channel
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
