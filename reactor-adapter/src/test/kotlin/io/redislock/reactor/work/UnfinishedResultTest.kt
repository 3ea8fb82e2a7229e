package io.redislock.reactor.work

import io.redislock.LockLostException
import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.awaitUntil
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.locked
import io.redislock.reactor.singleFlightAndAwait
import io.redislock.reactor.support.LocksFixture
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockOrNull
import io.redislock.reactor.withLocksAndAwait
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.Callable
import java.util.concurrent.CompletableFuture
import java.util.concurrent.Executors
import java.util.concurrent.Future
import java.util.concurrent.FutureTask
import java.util.concurrent.SubmissionPublisher
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatIllegalStateException
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** A function or a block that returns its work instead of doing it. */
internal class UnfinishedResultTest {
    enum class Form(val call: ReactiveRedisLocks.(key: String, work: () -> Any) -> Any?) {
        CALLABLE({ key, work -> withLockCallable(key, patient()) { work() }.block() }),
        CALLABLE_WITH_KEYS({ key, work -> withLocksCallable(listOf(key, "$key:b"), patient()) { work() }.block() }),
        BLOCKING({ key, work -> BlockingLocks.of(this).locked(key, patient()) { work() } }),
        SUSPENDING({ key, work -> runBlocking { withLockAndAwait(key, patient()) { work() } } }),
        SUSPENDING_WITH_KEYS({ key, work ->
            runBlocking { withLocksAndAwait(listOf(key, "$key:b"), patient().finishOnCancel()) { work() } }
        }),
        FLIGHT({ key, work -> runBlocking { singleFlightAndAwait(key, { null }) { work() } } }),
    }

    private val locks = InMemoryLocks()
    private val threads = Executors.newCachedThreadPool()

    @AfterEach
    fun stopThreads() {
        threads.shutdownNow()
    }

    @ParameterizedTest
    @EnumSource(names = ["CALLABLE", "BLOCKING", "SUSPENDING"])
    fun concurrentFuturesLoseNoUpdate(form: Form) {
        val key = REDIS.freshKey()
        val balance = AtomicInteger()
        val turns = AtomicInteger()
        fun deposit(): Future<*> {
            val update = Runnable { balance.set(balance.get().also { Thread.sleep(2) } + 1) }
            val withCallback = turns.incrementAndGet() % 2 == 0
            return if (withCallback) CompletableFuture.runAsync(update, threads) else threads.submit(update)
        }

        threads.invokeAll(List(200) { Callable { (form.call(REDIS.locks(), key, ::deposit) as Future<*>).get() } })
            .forEach { it.get() }

        assertThat(balance).hasValue(200)
    }

    @ParameterizedTest
    @EnumSource
    fun publisherOrFlowFailsTheCall(form: Form) {
        for (result in listOf(Mono.fromSupplier { 1 }, Flux.range(1, 2), flowOf(1), SubmissionPublisher<Int>())) {
            assertThatIllegalStateException().isThrownBy { form.call(locks, "a") { result } }
                .withMessageContainingAll("would run without the lock", "withLockAsFlow")
            awaitUntil("the lock is free") { !isHeld() }
        }
    }

    @ParameterizedTest
    @EnumSource
    fun resultWithNoWorkLeftIsReturned(form: Form) {
        val failed = CompletableFuture.failedFuture<Int>(IllegalArgumentException())
        for (result in listOf(failed, CompletableFuture.completedStage(1), MutableStateFlow(1), listOf(Mono.just(1)))) {
            assertThat(form.call(locks, "a") { result }).isSameAs(result)
        }
    }

    @ParameterizedTest
    @EnumSource
    fun lossEndsTheWait(form: Form) {
        for (future in listOf(CompletableFuture<Int>(), FutureTask { 1 })) {
            val own = InMemoryLocks()
            val begun = CompletableFuture<Unit>()
            val call = threads.submit { form.call(own, "a") { future.also { begun.complete(Unit) } } }
            assertThat(begun).succeedsWithin(Await.PATIENCE)

            own.lose("a")

            assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockLostException::class.java)
        }
    }

    @Test
    fun cancelledBlockKeepsTheLockUntilItsDeferredHasEnded() = coroutineTest {
        val pending = CompletableDeferred<Int>()
        val begun = CompletableDeferred<Unit>()
        val call = launch { locks.withLockAndAwait<Any>("a") { pending.also { begun.complete(Unit) } } }
        begun.await()

        call.cancel()

        assertThat(locks.withLockOrNull("a", locks.defaults().waitAtMost(Duration.ofMillis(50))) { 1 }).isNull()
        pending.complete(1)
        call.join()
        assertThat(isHeld()).isFalse()
    }

    @Test
    fun lazyDeferredRunsUnderTheLock() = coroutineTest {
        val lazy = async(start = CoroutineStart.LAZY) { isHeld() }

        assertThat(locks.withLockAndAwait("a") { lazy }.await()).isTrue()
    }

    private fun isHeld() = locks.holds().isNotEmpty()

    companion object {
        @JvmField
        @RegisterExtension
        val REDIS: LocksFixture = LocksFixture.onTheSharedServer()
    }
}

private fun ReactiveRedisLocks.patient() = defaults().waitAtMost(Await.PATIENCE)
