package io.redislock.reactor.kinds

import io.redislock.LockNotAcquiredException
import io.redislock.reactor.RedisLock
import io.redislock.reactor.closeAndAwait
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.support.LoggedLines
import io.redislock.reactor.support.VirtualLocks
import io.redislock.reactor.whileLeaderAndAwait
import io.redislock.reactor.whileLeaderAsFlow
import io.redislock.reactor.withLockAndAwait
import java.time.Duration
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.TimeoutCancellationException
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.onEach
import kotlinx.coroutines.flow.take
import kotlinx.coroutines.flow.takeWhile
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeout
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource

/** A block or a flow as the work of a leader. In virtual time. */
internal class CoroutineLeaderTest {
    enum class Form { BLOCK, FLOW }

    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val scope = CoroutineScope(Dispatchers.Unconfined)
    private val tokens = mutableListOf<Long>()
    private val cleanedUp = CompletableDeferred<Unit>()

    @AfterEach
    fun realTime() = virtual.close()

    @Test
    fun drainLetsARunningJobFinishAndStartsNoOther() {
        val draining = virtual.configured { it.drainTimeout(Duration.ofHours(1)) }
        val finished = mutableListOf<String>()
        val job = CompletableDeferred<String>()
        val leader = scope.async {
            draining.whileLeaderAndAwait(KEY) {
                launch(start = CoroutineStart.UNDISPATCHED) {
                    finished += draining.withLockAndAwait(KEY, locks.defaults().reentrant()) { job.await() }
                }
                draining.close().subscribe()
                finished += draining.withLockAndAwait("next") { "next" }
            }
        }
        assertThat(leader.isActive).isTrue()

        job.complete("running")

        assertThat(finished).containsExactly("running")
        assertThat(leader.isCompleted && !leader.isCancelled).isTrue()
    }

    @ParameterizedTest
    @EnumSource
    fun nextTermWaitsForTheCleanUpOfTheLast(form: Form) {
        stand(form, ::lead)

        lose()
        assertThat(tokens).hasSize(1)
        cleanedUp.complete(Unit)
        virtual.pass(A_WHILE)

        assertThat(tokens).hasSize(2).isSorted().doesNotHaveDuplicates()
    }

    @ParameterizedTest
    @EnumSource
    fun neitherAnOutageNorAnHourEndsTheCandidacy(form: Form) {
        virtual.store.unreachable(true)
        stand(form, ::lead)
        virtual.pass(A_WHILE)
        assertThat(tokens).isEmpty()

        virtual.store.unreachable(false)
        virtual.pass(Duration.ofHours(2))

        assertThat(tokens).hasSize(1)
        assertThat(virtual.store.value(KEY)).isPresent()
    }

    @ParameterizedTest
    @EnumSource
    fun cancelHandsOverAfterTheCleanUp(form: Form) {
        val leader = stand(form, ::lead)
        stand(form, ::lead)

        leader.cancel(null)
        virtual.pass(A_WHILE)
        assertThat(tokens).hasSize(1)
        cleanedUp.complete(Unit)
        virtual.pass(A_WHILE)

        assertThat(leader.isCompleted).isTrue()
        assertThat(tokens).hasSize(2)
    }

    @ParameterizedTest
    @EnumSource
    fun closingEndsLeaderAndFollowerNormally(form: Form) =
        coroutineTest {
            val candidates = List(2) { stand(form, ::lead) }
            cleanedUp.complete(Unit)

            locks.closeAndAwait()

            candidates.forEach { it.await() }
            assertThat(tokens).hasSize(1)
            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    @ParameterizedTest
    @EnumSource
    fun errorOfAnotherLockEndsTheCandidacy(form: Form) =
        coroutineTest {
            virtual.store.put("busy", "other", null)

            val leader = stand(form) { locks.withLockAndAwait("busy", locks.defaults().noWait()) { } }

            assertThat(failureOf<LockNotAcquiredException> { leader.await() }.key()).isEqualTo("busy")
            assertThat(virtual.store.value(KEY)).isEmpty()
        }

    @ParameterizedTest
    @EnumSource
    fun timeoutInsideTheBlockEndsTheCandidacyWithAWarning(form: Form) =
        coroutineTest {
            LoggedLines().use { log ->
                val leader = stand(form) { withTimeout(1) { awaitCancellation() } }

                failureOf<TimeoutCancellationException> { leader.await() }
                assertThat(log.naming(KEY)).singleElement().asString().contains("WARN", "candidacy", "withTimeout")
                assertThat(virtual.store.value(KEY)).isEmpty()
            }
        }

    @ParameterizedTest
    @EnumSource
    fun lossCancelAndClosingAreNoReasonForThatWarning(form: Form) =
        coroutineTest {
            LoggedLines().use { log ->
                cleanedUp.complete(Unit)
                val cancelled = stand(form, ::lead)
                lose()
                cancelled.cancelAndJoin()
                locks.whileLeaderAsFlow(KEY) { flowOf(1, 2) }.first()
                val closed = stand(form, ::lead)
                virtual.pass(A_WHILE)
                locks.closeAndAwait()
                closed.await()

                assertThat(tokens).hasSize(3)
                assertThat(log.with("candidacy")).isEmpty()
            }
        }

    @Test
    fun collectorThatHasEnoughIsNoReasonForThatWarning() =
        coroutineTest {
            LoggedLines().use { log ->
                val elements = flow { locks.whileLeaderAndAwait(KEY) { repeat(3) { emit(it) } } }

                assertThat(elements.first()).isEqualTo(0)
                assertThat(elements.take(2).toList()).containsExactly(0, 1)
                assertThat(elements.takeWhile { it < 1 }.toList()).containsExactly(0)

                assertThat(log.with("candidacy")).isEmpty()
                assertThat(virtual.store.value(KEY)).isEmpty()
            }
        }

    @Test
    fun lossWhileTheCollectorIsBusyDropsNothingOfTheNextTerm() =
        coroutineTest {
            val processed = CompletableDeferred<Unit>()
            val elements = locks.whileLeaderAsFlow(KEY) { flowOf(1, null, 3) }
            val collected = scope.async { elements.onEach { processed.await() }.toList() }

            lose()
            processed.complete(Unit)
            virtual.pass(A_WHILE)

            assertThat(collected.await()).containsExactly(1, 1, null, 3)
        }

    /** With `finishOnCancel`, which a leader must ignore. */
    private fun stand(
        form: Form,
        work: suspend (RedisLock) -> Unit,
    ) = scope.async {
        val options = locks.defaults().finishOnCancel()
        when (form) {
            Form.BLOCK -> locks.whileLeaderAndAwait(KEY, options) { work(it) }
            Form.FLOW -> locks.whileLeaderAsFlow(KEY, options) { flow { emit(work(it)) } }.collect { }
        }
    }

    private suspend fun lead(lock: RedisLock) {
        tokens.add(lock.fencingToken().orElseThrow())
        try {
            awaitCancellation()
        } finally {
            withContext(NonCancellable) { cleanedUp.await() }
        }
    }

    private fun lose() {
        virtual.store.delete(KEY)
        virtual.pass(A_WHILE)
    }

    private companion object {
        const val KEY = "leader"
        val A_WHILE: Duration = Duration.ofMinutes(1)
    }
}
