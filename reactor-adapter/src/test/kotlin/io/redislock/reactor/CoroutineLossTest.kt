package io.redislock.reactor

import io.redislock.LockLoss
import io.redislock.LockLostException
import io.redislock.LockOptions
import io.redislock.LockUnavailableException
import io.redislock.reactor.support.FaultyLockStore.Fault
import io.redislock.reactor.support.VirtualLocks
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CopyOnWriteArrayList
import java.util.concurrent.atomic.AtomicInteger
import kotlin.concurrent.thread
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.isActive
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

/**
 * A block does not outlive its lease: it is cancelled, and the caller learns of the loss when it has ended. In virtual
 * time on a store in memory.
 */
internal class CoroutineLossTest {

    private val virtual = VirtualLocks()
    private val locks = virtual.locks
    private val seen = CopyOnWriteArrayList<String>()

    @AfterEach
    fun realTime() = virtual.close()

    @Test
    fun leaseThatEndsCancelsTheBlockAndItsChildren() = coroutineTest {
        val lost = failureOf<LockLostException> {
            locks.withLockAndAwait(KEY, BRIEF) { lock ->
                launch { tellingWhy("child") }
                launch { virtual.pass(EXPIRY) }
                tellingWhy("block, ${lock.isAcquired}")
            }
        }

        assertThat(lost.reason()).isEqualTo(LockLoss.EXPIRED)
        assertThat(lost.key()).isEqualTo(KEY)
        assertThat(seen).containsExactlyInAnyOrder("block, true: EXPIRED", "child: EXPIRED")
    }

    @Test
    fun keyThatIsDeletedCancelsTheBlock() = coroutineTest {
        val lost = failureOf<LockLostException> {
            locks.withLockAndAwait(KEY, RENEWED) {
                launch {
                    virtual.store.delete(KEY)
                    virtual.pass(EXPIRY)
                }
                tellingWhy("block")
            }
        }

        assertThat(lost.reason()).isEqualTo(LockLoss.DELETED)
        assertThat(seen).containsExactly("block: DELETED")
    }

    /** The block had ended by itself, and what is lost then is lost in its clean-up. */
    @Test
    fun lossWhileAChildCleansUpDoesNotReplaceTheFailureOfTheBlock() = coroutineTest {
        val own = OwnFailure(3)

        val failure = failureOf<OwnFailure> {
            locks.withLockAndAwait(KEY, BRIEF) { lock ->
                val begun = CompletableDeferred<Unit>()
                launch {
                    try {
                        begun.complete(Unit)
                        awaitCancellation()
                    } finally {
                        withContext(NonCancellable) {
                            virtual.pass(EXPIRY)
                            seen += "lost as ${lock.awaitLost()}"
                        }
                    }
                }
                begun.await()
                throw own
            }
        }

        assertThat(failure).isSameAs(own)
        assertThat(seen).containsExactly("lost as EXPIRED")
    }

    @Test
    fun closeCancelsTheBlock() = coroutineTest {
        val lost = failureOf<LockLostException> {
            locks.withLockAndAwait(KEY) {
                launch { locks.closeAndAwait() }
                launch { virtual.pass(Duration.ofSeconds(1)) }
                awaitCancellation()
            }
        }

        assertThat(lost.reason()).isEqualTo(LockLoss.CLOSED)
        assertThat(virtual.store.value(KEY)).isEmpty()
        failureOf<LockUnavailableException> { locks.withLockAndAwait(KEY) { "called" } }
    }

    /** The key is left to the release then, so that nobody else begins while the block still cleans up. */
    @Test
    fun lockThatWasHeldForAsLongAsAllowedIsReleasedWhenTheBlockHasCleanedUp() = coroutineTest {
        val maxHold = EXPIRY.dividedBy(10)
        val lost = failureOf<LockLostException> {
            locks.withLockAndAwait(KEY, LockOptions.defaults().autoRenew(maxHold)) {
                launch { virtual.pass(maxHold) }
                try {
                    awaitCancellation()
                } finally {
                    withContext(NonCancellable) {
                        yield()
                        seen.add("held ${virtual.store.value(KEY).isPresent}")
                    }
                }
            }
        }

        assertThat(lost.reason()).isEqualTo(LockLoss.MAX_HOLD_REACHED)
        assertThat(seen).containsExactly("held true")
        assertThat(virtual.store.value(KEY)).isEmpty()
    }

    @Test
    fun blockThatIgnoresItsCancellationHasLostAllTheSame() = coroutineTest {
        failureOf<LockLostException> {
            locks.withLockAndAwait(KEY, BRIEF) {
                launch { virtual.pass(EXPIRY) }
                try {
                    awaitCancellation()
                } catch (ignored: CancellationException) {
                    "result"
                }
            }
        }
    }

    @Test
    fun whatFailsInTheCleanUpIsKeptBesideTheLoss() = coroutineTest {
        val own = OwnFailure(1)

        val lost = failureOf<LockLostException> {
            locks.withLockAndAwait(KEY, BRIEF) {
                launch { virtual.pass(EXPIRY) }
                try {
                    awaitCancellation()
                } finally {
                    throw own
                }
            }
        }

        assertThat(lost.suppressed).contains(own)
    }

    /** Nothing else can run on that thread, so whoever cancels must not need it. */
    @Test
    fun blockThatComputesOnTheOnlyThreadOfItsCallerIsCancelledToo() = coroutineTest {
        failureOf<LockLostException> {
            locks.withLockAndAwait(KEY, BRIEF) {
                thread { virtual.pass(EXPIRY) }
                val bound = System.nanoTime() + Await.PATIENCE.toNanos()
                while (isActive && System.nanoTime() - bound < 0) {
                    Thread.onSpinWait()
                }
                seen.add("active $isActive")
            }
        }

        assertThat(seen).containsExactly("active false")
    }

    @Test
    fun blockIsNotCalledUnderALeaseThatIsOver() {
        val calls = AtomicInteger()
        val busy = HoldingDispatcher()
        val job = CoroutineScope(busy).launch {
            val lost = failureOf<LockLostException> { locks.withLockAndAwait(KEY, BRIEF) { calls.incrementAndGet() } }
            seen.add("${lost.reason()}")
        }
        virtual.store.latency(Duration.ofSeconds(1)) // so that the coroutine suspends before it has the lock
        busy.runOne()
        virtual.pass(Duration.ofSeconds(1))
        busy.awaitOneHeld()
        virtual.store.latency(Duration.ZERO)
        virtual.pass(EXPIRY)

        busy.runUntilEnded(job)

        assertThat(seen).containsExactly("EXPIRED")
        assertThat(calls).hasValue(0)
    }

    @Test
    fun blockMayReleaseTheLockItselfAndGoOn() = coroutineTest {
        val result = locks.withLockAndAwait(KEY) { lock ->
            lock.releaseAndAwait()
            virtual.pass(EXPIRY.multipliedBy(2))
            yield()
            "result"
        }

        assertThat(result).isEqualTo("result")
    }

    /** A lease is renewed as long as its handle can be reached. The block keeps it, although it does not use it. */
    @Test
    fun blockThatDoesNotUseItsHandleKeepsItWhileGarbageIsCollected() {
        val job = CoroutineScope(Dispatchers.Unconfined).launch {
            locks.withLockAndAwait(KEY, RENEWED) { awaitCancellation() }
        }
        repeat(3) {
            System.gc()
            virtual.pass(EXPIRY)
            assertThat(virtual.store.value(KEY)).isPresent()
        }

        job.cancel(null)

        assertThat(virtual.store.value(KEY)).isEmpty()
    }

    @Test
    fun keyThatTheReleaseFindsGoneOrAnothersIsALossAlthoughTheBlockSucceeded() = coroutineTest {
        assertThat(lossOf { virtual.store.delete(KEY) }).isEqualTo(LockLoss.DELETED)
        assertThat(lossOf { virtual.store.put(KEY, "foreign", EXPIRY) }).isEqualTo(LockLoss.TAKEN_OVER)
        assertThat(virtual.store.value(KEY)).contains("foreign")
    }

    @Test
    fun keyThatACopyOfTheReleaseMayHaveDeletedIsNoAlarm() = coroutineTest {
        val result = locks.withLockAndAwait(KEY) {
            virtual.store.faults(Fault.RESENT)
            "result"
        }

        assertThat(result).isEqualTo("result")
    }

    @Test
    fun failureOfTheBlockStaysPrimaryWhateverTheReleaseFinds() = coroutineTest {
        val own = OwnFailure(2)

        val failure = failureOf<OwnFailure> {
            locks.withLockAndAwait(KEY) {
                virtual.store.delete(KEY)
                throw own
            }
        }

        assertThat(failure).isSameAs(own)
        assertThat(failure.suppressed).isEmpty()
    }

    private suspend fun lossOf(event: () -> Unit): LockLoss =
        failureOf<LockLostException> { locks.withLockAndAwait(KEY) { event() } }.reason()

    private suspend fun tellingWhy(who: String): Nothing =
        try {
            awaitCancellation()
        } catch (cancelled: CancellationException) {
            val loss = generateSequence<Throwable>(cancelled) { it.cause }.filterIsInstance<LockLostException>().first()
            seen.add("$who: ${loss.reason()}")
            throw cancelled
        }

    private companion object {

        const val KEY = "key"
        val EXPIRY: Duration = LockOptions.defaults().expiry()
        val BRIEF: LockOptions = LockOptions.defaults().noRenewal()
        val RENEWED: LockOptions = LockOptions.defaults().autoRenew(Duration.ofHours(1))
    }
}
