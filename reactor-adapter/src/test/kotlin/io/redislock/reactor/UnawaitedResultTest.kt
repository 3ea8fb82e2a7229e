package io.redislock.reactor

import io.redislock.reactor.support.LoggedLines
import io.redislock.test.InMemoryLocks
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.async
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** A block that returns its work, which then runs after the release. */
internal class UnawaitedResultTest {

    private val locks = InMemoryLocks()
    private val save = Mono.fromSupplier { "saved" }

    @Test
    fun eachOfTheApplicationsBlocksDrawsOneWarning() {
        val warnings =
            warningsOf {
                repeat(2) {
                    locks.withLockAndAwait("a") { Flux.just(1) }
                    locks.withLockAndAwait("a") { flowOf(1) }
                    locks.withLockAndAwait("a") { CompletableFuture<Int>() }
                    locks.withLockAndAwait("a") { CompletableDeferred<Int>() }
                    locks.withLockOrNull("a") { save }
                    locks.withLocksAndAwait(listOf("a", "b")) { save }
                    locks.withLocksAndAwait(listOf("a", "c")) { save }
                    locks.singleFlightAndAwait("a", { null }) { save }
                    locks.singleFlightAndAwait("b", { null }) { save }
                    assertThat(locks.withLockAndAwait("a") { save }).isSameAs(save)
                }
            }

        assertThat(warnings).hasSize(10).allSatisfy {
            assertThat(it).contains(UnawaitedResultTest::class.java.name, "Await the result inside the block")
        }
    }

    @Test
    fun workThatHasEndedDrawsNone() {
        val warnings =
            warningsOf {
                locks.withLockAndAwait("a") { save.awaitSingle() }
                locks.withLockAndAwait("a") { null }
                locks.withLockAndAwait("a") { async { yield() } }
                locks.withLockAndAwait("a") { CompletableFuture.completedFuture(1) }
                locks.withLockAndAwait("a") { MutableStateFlow(1) }
                locks.singleFlightAndAwait("a", { null }) { async { yield() } }
                locks.withLockAsFlow("a") { flowOf(1) }.toList()
                locks.withLocksAsFlow(listOf("a", "b")) { flowOf(1) }.toList()
            }

        assertThat(warnings).isEmpty()
    }

    private fun warningsOf(calls: suspend () -> Unit): List<String> =
        LoggedLines().use { log ->
            coroutineTest { calls() }
            log.with("after the release")
        }
}
