package io.redislock.reactor.work

import io.redislock.LockOptions
import io.redislock.reactor.support.LoggedLines
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.withLockAndAwait
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.FutureTask
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

/** A returned future that stays open keeps its lock, and says so after one expiry. */
internal class OpenFutureWarningTest {
    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val log = LoggedLines()
    private val expiry = locks.defaults().expiry()

    @AfterEach
    fun close() {
        virtual.close()
        log.close()
    }

    @Test
    fun openDeferredDrawsOneWarningAndIsStillAwaited() {
        val pending = CompletableDeferred<Int>()
        val call = start { pending }

        virtual.pass(expiry.minusSeconds(1))
        assertThat(warnings()).isEmpty()
        virtual.pass(Duration.ofSeconds(1))
        assertThat(warnings()).singleElement().asString().contains("WARN", "coroutine", "\"key\"")
        virtual.pass(expiry.multipliedBy(5))

        assertThat(warnings()).hasSize(1)
        assertThat(call.isCompleted).isFalse()
        assertThat(locks.holds()).hasSize(1)
        pending.complete(1)
        assertThat(call.isCompleted).isTrue()
        assertThat(locks.holds()).isEmpty()
    }

    @Test
    fun openFuturesOfBlockingFunctionsDrawTheWarning() {
        locks.withLockCallable("stage") { CompletableFuture<Int>() }.onErrorComplete().subscribe()
        locks.withLocksCallable(listOf("task", "task:b")) { FutureTask { 1 } }.onErrorComplete().subscribe()

        virtual.pass(expiry)

        assertThat(warnings()).hasSize(2).allMatch { "blocking function" in it }
    }

    @Test
    fun fiftyOpenFuturesDrawThreeWarningsAnHour() {
        val pending = CompletableDeferred<Int>()
        repeat(50) { start(key = "key:$it") { pending } }
        virtual.pass(expiry)
        pending.complete(1)
        assertThat(warnings()).hasSize(3)

        virtual.pass(Duration.ofHours(1))
        start { CompletableDeferred<Int>() }
        virtual.pass(expiry)

        assertThat(warnings()).hasSize(4)
    }

    @Test
    fun futureThatOutlastsALeaseWithoutRenewalDrawsTheWarning() {
        start(LockOptions.defaults().noRenewal()) { CompletableDeferred<Int>() }

        virtual.pass(expiry)

        assertThat(warnings()).hasSize(1)
    }

    @Test
    fun futureThatCompletesInTimeDrawsNoWarning() {
        val pending = CompletableDeferred<Int>()
        start { pending }
        virtual.pass(expiry.minusSeconds(1))

        pending.complete(1)
        virtual.pass(expiry)

        assertThat(warnings()).isEmpty()
    }

    @Test
    fun futureWhoseLockWasClosedDrawsNoWarning() {
        start { CompletableDeferred<Int>() }

        locks.close().subscribe()
        virtual.pass(expiry.multipliedBy(2))

        assertThat(warnings()).isEmpty()
    }

    @Test
    fun futureInsideAnotherObjectIsNotAwaited() {
        val call = start { Ticket(CompletableDeferred()) }

        assertThat(call.isCompleted).isTrue()
        assertThat(locks.holds()).isEmpty()
    }

    private data class Ticket(val answer: CompletableDeferred<Int>)

    private fun start(options: LockOptions = locks.defaults(), key: String = "key", block: () -> Any) =
        CoroutineScope(Dispatchers.Unconfined).async { locks.withLockAndAwait(key, options) { block() } }

    private fun warnings() = log.with("inside another object")
}
