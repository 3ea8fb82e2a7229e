package io.redislock.reactor.work

import io.redislock.LockLoss
import io.redislock.LockLostException
import io.redislock.LockOptions
import io.redislock.reactor.OwnFailure
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.currentRedisLock
import io.redislock.reactor.failureOf
import io.redislock.reactor.internal.work.WorkScope
import io.redislock.reactor.reactor
import io.redislock.reactor.support.LoggedLines
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLocksAndAwait
import io.redislock.reactor.withLocksAsFlow
import java.time.Duration
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource

/** The lock covers a suspending block or a flow until it has ended, however it ends. In virtual time. */
internal class CoroutineWorkTest {
    enum class Form { BLOCK, FLOW, BLOCK_WITH_TWO_KEYS, FLOW_WITH_TWO_KEYS }

    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val reached = CompletableDeferred<Unit>()
    private val proceed = CompletableDeferred<Unit>()

    @AfterEach
    fun realTime() = virtual.close()

    @ParameterizedTest
    @EnumSource
    fun completionReleasesAfterFinally(form: Form) =
        coroutineTest {
            val call = start(form) { thenCleanUp { } }

            assertThat(heldUntilItProceeds(call)).isNull()
        }

    @ParameterizedTest
    @EnumSource
    fun errorReleasesAfterFinally(form: Form) =
        coroutineTest {
            val call = start(form) { thenCleanUp { throw OwnFailure(1) } }

            assertThat(heldUntilItProceeds(call)).isInstanceOf(OwnFailure::class.java)
        }

    @ParameterizedTest
    @EnumSource
    fun cancelRenewsUntilFinallyHasEnded(form: Form) =
        coroutineTest {
            val call = start(form) { thenCleanUp { awaitCancellation() } }

            call.cancel(null)
            reached.await()
            virtual.pass(SEVERAL_EXPIRIES)

            assertThat(heldUntilItProceeds(call)).isInstanceOf(CancellationException::class.java)
        }

    @ParameterizedTest
    @EnumSource
    fun lossCancelsAndIsThrownAfterFinally(form: Form) =
        coroutineTest {
            val call = start(form, FINISHING) { thenCleanUp { awaitCancellation() } }

            lose(KEY)
            reached.await()
            assertThat(call.isCompleted).isFalse()
            proceed.complete(Unit)

            assertThat(failureOf<LockLostException> { call.await() }.reason()).isEqualTo(LockLoss.DELETED)
        }

    @ParameterizedTest
    @EnumSource
    fun closeCancelsAndReleasesAfterFinally(form: Form) =
        coroutineTest {
            val call = start(form) { thenCleanUp { awaitCancellation() } }

            locks.close().subscribe()

            assertThat((heldUntilItProceeds(call) as LockLostException).reason()).isEqualTo(LockLoss.CLOSED)
        }

    @ParameterizedTest
    @EnumSource
    fun finishOnCancelRunsToTheEndAndLogsTheError(form: Form) =
        coroutineTest {
            LoggedLines().use { log ->
                val call =
                    start(form, FINISHING) {
                        pause()
                        throw OwnFailure(2)
                    }

                call.cancel(null)

                assertThat(heldUntilItProceeds(call)).isInstanceOf(CancellationException::class.java)
                assertThat(log.with("own 2")).hasSize(1)
            }
        }

    @ParameterizedTest
    @EnumSource
    fun lossOfAnEnclosingLockCancelsDespiteFinishOnCancel(form: Form) =
        coroutineTest {
            val lost =
                failureOf<LockLostException> {
                    locks.withLockAndAwait("outer") {
                        locked(form, FINISHING) {
                            lose("outer")
                            awaitCancellation()
                        }
                    }
                }

            assertThat(lost.key()).isEqualTo("outer")
            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    @ParameterizedTest
    @EnumSource
    fun releaseWaitsForHolds(form: Form) =
        coroutineTest {
            assertThat(heldUntilItProceeds(start(form) { hold() })).isNull()
        }

    @ParameterizedTest
    @EnumSource
    fun lossEndsTheWaitForAHoldButNotTheHold(form: Form) =
        coroutineTest {
            val call = start(form) { hold() }

            locks.close().subscribe()

            failureOf<LockLostException> { call.await() }
            assertThat(virtual.store.value(KEY)).isPresent()
            proceed.complete(Unit)
            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    @ParameterizedTest
    @EnumSource
    fun currentLockIsTheInnermost(form: Form) =
        coroutineTest {
            locks.withLockAndAwait("outer") { outer ->
                locked(form, locks.defaults()) { assertThat(currentRedisLock()?.key()).isEqualTo(KEY) }
                assertThat(currentRedisLock()).isSameAs(outer)
            }
            assertThat(currentRedisLock()).isNull()
        }

    private suspend fun locked(
        form: Form,
        options: LockOptions,
        work: suspend () -> Unit,
    ) = when (form) {
        Form.BLOCK -> locks.withLockAndAwait(KEY, options) { work() }
        Form.FLOW -> locks.withLockAsFlow(KEY, options) { flow { emit(work()) } }.collect { }
        Form.BLOCK_WITH_TWO_KEYS -> locks.withLocksAndAwait(KEYS, options) { work() }
        Form.FLOW_WITH_TWO_KEYS -> locks.withLocksAsFlow(KEYS, options) { flow { emit(work()) } }.collect { }
    }

    /** Unconfined, so that the call has got as far as it can whenever the test looks at it. */
    private fun start(
        form: Form,
        options: LockOptions = locks.defaults(),
        work: suspend () -> Unit,
    ) = CoroutineScope(Dispatchers.Unconfined).async { locked(form, options, work) }

    private suspend fun thenCleanUp(work: suspend () -> Unit) =
        try {
            work()
        } finally {
            withContext(NonCancellable) { pause() }
        }

    private suspend fun pause() {
        reached.complete(Unit)
        proceed.await()
    }

    private suspend fun hold() {
        val hold = checkNotNull(WorkScope.current(currentCoroutineContext().reactor())).deferRelease()
        proceed.invokeOnCompletion { hold.dispose() }
        reached.complete(Unit)
    }

    private fun lose(key: String) {
        virtual.store.delete(key)
        virtual.pass(SEVERAL_EXPIRIES)
    }

    /** Returns the failure of the call. */
    private suspend fun heldUntilItProceeds(call: Deferred<Unit>): Throwable? {
        reached.await()
        assertThat(virtual.store.value(KEY)).isPresent()
        assertThat(call.isCompleted).isFalse()
        proceed.complete(Unit)
        call.join()
        KEYS.forEach { assertThat(virtual.store.value(it)).isEmpty() }
        return runCatching { call.await() }.exceptionOrNull()
    }

    private companion object {
        const val KEY = "key"
        val KEYS = listOf("second", KEY)
        val SEVERAL_EXPIRIES: Duration = Duration.ofMinutes(2)
        val FINISHING: LockOptions = LockOptions.defaults().finishOnCancel()
    }
}
