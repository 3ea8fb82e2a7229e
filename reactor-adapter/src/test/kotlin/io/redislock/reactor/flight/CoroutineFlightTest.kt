package io.redislock.reactor.flight

import io.redislock.LockLostException
import io.redislock.reactor.OwnFailure
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.singleFlightAndAwait
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.withLockAndAwait
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineName
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeout
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

internal class CoroutineFlightTest {
    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val scope = CoroutineScope(Dispatchers.Unconfined + SupervisorJob())
    private val built = CompletableDeferred<String?>()

    @AfterEach
    fun realTime() = virtual.close()

    private suspend fun report(): String? = locks.singleFlightAndAwait(KEY, { null }) { built.await() }

    @Test
    fun hitSendsNoCommand() =
        coroutineTest {
            val value: String = locks.singleFlightAndAwait(KEY, { "cached" }) { "built" }

            assertThat(value).isEqualTo("cached")
            assertThat(virtual.store.commands()).isZero()
        }

    @Test
    fun computationKeepsTheFirstCallersContextButNotItsJobOrItsLocks() =
        coroutineTest {
            val first =
                scope.async(CoroutineName("first")) {
                    locks.withLockAndAwait("outer") {
                        locks.singleFlightAndAwait<String>(KEY, { null }) {
                            "${built.await()} by ${coroutineContext[CoroutineName]?.name}"
                        }
                    }
                }
            val joined = scope.async { report() }

            first.cancel()
            first.join()
            assertThat(virtual.store.value("outer")).isEmpty()
            built.complete("built")

            assertThat(joined.await()).isEqualTo("built by first")
        }

    @Test
    fun timeoutInTheComputationCancelsNoOtherCaller() =
        coroutineTest {
            val first =
                scope.async {
                    locks.singleFlightAndAwait<String?>(KEY, { null }) {
                        built.await()
                        withTimeout(1) { awaitCancellation() }
                    }
                }
            val others = List(4) { scope.async { runCatching { report() }.exceptionOrNull() } }

            built.complete("")

            first.join()
            assertThat(others.map { it.await() }).allSatisfy {
                assertThat(it).isExactlyInstanceOf(IllegalStateException::class.java)
            }
        }

    @Test
    fun nullGoesToAllCallers() =
        coroutineTest {
            val calls = List(2) { scope.async { report() } }

            built.complete(null)

            assertThat(calls.map { it.await() }).containsExactly(null, null)
            assertThat(virtual.store.acquisitions()).isOne()
        }

    @Test
    fun exceptionGoesToAllCallers() =
        coroutineTest {
            val calls = List(2) { scope.async { report() } }

            built.completeExceptionally(OwnFailure(7))

            assertThat(calls.map { failureOf<OwnFailure> { it.await() }.detail }).containsExactly(7, 7)
        }

    @Test
    fun computationThatAsksForItsOwnKeyFailsAtOnce() =
        coroutineTest {
            val refusal = failureOf<IllegalStateException> { locks.singleFlightAndAwait(KEY, { null }) { report() } }

            assertThat(refusal).hasMessageContaining("would wait for itself")
        }

    @Test
    fun revokedComputationIsCancelledAndKeepsTheKeyUntilItHasEnded() =
        coroutineTest {
            val call =
                scope.async {
                    locks.singleFlightAndAwait<String>(KEY, { null }) {
                        try {
                            awaitCancellation()
                        } finally {
                            withContext(NonCancellable) { built.await() }
                        }
                    }
                }

            locks.revoke(KEY).subscribe()

            failureOf<LockLostException> { call.await() }
            assertThat(virtual.store.value(KEY)).isPresent()
            built.complete(null)
            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    private companion object {
        const val KEY = "report"
    }
}
