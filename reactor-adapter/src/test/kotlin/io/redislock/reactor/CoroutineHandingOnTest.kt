package io.redislock.reactor

import io.redislock.reactor.support.LocksFixture
import java.time.Duration
import java.util.concurrent.ThreadLocalRandom
import java.util.concurrent.atomic.AtomicInteger
import kotlin.coroutines.intrinsics.COROUTINE_SUSPENDED
import kotlin.coroutines.intrinsics.intercepted
import kotlin.coroutines.intrinsics.suspendCoroutineUninterceptedOrReturn
import kotlin.coroutines.resume
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.joinAll
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension
import reactor.core.publisher.Mono

/**
 * A block has ended with all its children and their clean-up when its release begins. So its lock is handed on without
 * a command from any thread, not only from an event loop.
 */
internal class CoroutineHandingOnTest {

    private val locks = FIXTURE.locks()
    private val key = FIXTURE.freshKey()
    private val inside = AtomicInteger()
    private val worked = AtomicInteger()
    private val overlaps = AtomicInteger()

    @Test
    fun nextBlockHasTheSameLease() = handingOn { locks.withLockAndAwait(key) { work() } }

    /** The cancel comes from another thread, at any moment of the call. */
    @Test
    fun blocksDoNotOverlapWhileSomeAreCancelled() = handingOn {
        coroutineScope {
            val call = launch { locks.withLockAndAwait(key) { work() } }
            if (ThreadLocalRandom.current().nextBoolean()) {
                yield()
                call.cancel(null)
            }
        }
    }

    /** Both timeouts are over on a thread of their own, and the inner one is no failure of the block. */
    @Test
    fun blocksDoNotOverlapWhileSomeRunIntoATimeout() = handingOn {
        val random = ThreadLocalRandom.current()
        withTimeoutOrNull(if (random.nextBoolean()) random.nextLong(1, 50) else Long.MAX_VALUE) {
            locks.withLockAndAwait(key) {
                work()
                withTimeoutOrNull(1) { repeat(ThreadLocalRandom.current().nextInt(20)) { work() } }
            }
        }
    }

    /** A `doFinally` there follows when the coroutine suspends, which it does in the release. */
    @Test
    fun blockThatEndsInsideASignalIsReleasedInstead() = coroutineTest {
        val insideASignal = AtomicInteger()
        FIXTURE.resetStats()

        List(CALLERS) {
            launch(Dispatchers.Unconfined) {
                repeat(CALLS) {
                    locks.withLockAndAwait(key) {
                        resumeInsideASignal()
                        if (Thread.currentThread().name.startsWith("parallel")) {
                            insideASignal.incrementAndGet()
                        }
                    }
                }
            }
        }.joinAll()

        assertThat(insideASignal.get()).isEqualTo(CALLERS * CALLS).isLessThanOrEqualTo(leases().toInt())
    }

    /** Always suspends. An ordinary await stays on its own thread if the signal comes before it has suspended. */
    private suspend fun resumeInsideASignal() = suspendCoroutineUninterceptedOrReturn<Unit> { continuation ->
        Mono.delay(Duration.ZERO).subscribe { continuation.intercepted().resume(Unit) }
        COROUTINE_SUSPENDED
    }

    private fun handingOn(call: suspend () -> Unit) = coroutineTest {
        FIXTURE.resetStats()
        var rounds = 0
        do {
            List(CALLERS) { launch(Dispatchers.Default) { repeat(CALLS) { call() } } }.joinAll()
            awaitUntil("the key is free") { !FIXTURE.exists(key) }
        } while (worked.get() <= leases() && ++rounds < ROUNDS) // a busy machine may stand still during each lease

        println("${worked.get()} blocks under ${leases()} leases")
        assertThat(overlaps).hasValue(0)
        assertThat(worked.get()).isGreaterThan(leases().toInt())
    }

    /** How many have ended. */
    private fun leases() = FIXTURE.calls("del")

    /** In a child that still cleans up when the block is over, unless it was cancelled before it began. */
    private suspend fun work() = coroutineScope {
        launch {
            if (inside.incrementAndGet() > 1) {
                overlaps.incrementAndGet()
            }
            worked.incrementAndGet()
            try {
                yield()
            } finally {
                withContext(NonCancellable) { yield() }
                inside.decrementAndGet()
            }
        }
    }

    private companion object {

        const val CALLERS = 32
        const val CALLS = 20
        const val ROUNDS = 5

        @JvmField
        @RegisterExtension
        val FIXTURE: LocksFixture = LocksFixture.onAServerOfItsOwn()
    }
}
