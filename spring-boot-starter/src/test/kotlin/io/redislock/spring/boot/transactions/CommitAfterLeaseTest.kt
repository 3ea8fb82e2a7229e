package io.redislock.spring.boot.transactions

import io.redislock.LockLostException
import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.locked
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.testsupport.Await
import java.util.concurrent.CompletableFuture
import kotlin.concurrent.thread
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.cancel
import kotlinx.coroutines.launch
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatThrownBy
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.core.scheduler.Schedulers

/** The quick form of [PausedHolderTest]: the wall clock jumps past the lease, which makes no timer fire. */
@ExtendWith(OutputCaptureExtension::class)
internal class CommitAfterLeaseTest {
    private val fixture = JumpingClockFixture()
    private val clock = fixture.clock

    @ParameterizedTest
    @EnumSource
    fun onlyACleanUpCommits(form: BookingForm, log: CapturedOutput) = booking {
        assertThat(form.outcomeOf(this).block(Await.PATIENCE)).isEqualTo(form.outcome)

        if (form.audits) awaitAudit()
        assertThat(seatsOf("stale")).isEmpty()
        assertThat(FlushedLog.read(log)).doesNotContain("failed after it was cancelled", "onErrorDropped")
    }

    @Test
    fun transactionThatBeginsWhileTheCancelIsOnItsWayDoesNotCommit() = booking {
        val cancelling = Sinks.empty<Void>()
        val ended = CompletableFuture<Unit>()
        val work = pause.then(cancelling.asMono()).then(service.required(write)).doFinally { ended.complete(Unit) }
            .doOnCancel { thread { cancelling.tryEmitEmpty() }.join() } // On H2, that thread gets as far as it can.

        // Reading the lock reveals the loss, as a timer would.
        val call = locks.withLock(key) { lock -> work.and(Mono.fromCallable(lock::loss)) }

        assertThatThrownBy { call.block(Await.PATIENCE) }.isInstanceOf(LockLostException::class.java)
        assertThat(ended).succeedsWithin(Await.PATIENCE)
        assertThat(seatsOf("stale")).isEmpty()
    }

    @Test
    fun cleanUpInACancelHandlerDoesNotWaitForThatHandler() = booking {
        val committedAtOnce = CompletableFuture<Boolean>()
        val work = Mono.deferContextual { context ->
            pauseThenTransaction.doOnCancel {
                committedAtOnce.complete(service.required(audit).contextWrite(context).toFuture().isDone)
            }
        }

        locks.withLock(key) { work }.onErrorComplete(LockLostException::class.java).block(Await.PATIENCE)

        assertThat(committedAtOnce).isCompletedWithValue(true)
        assertThat(seatsOf("audit")).containsExactly(key)
    }

    @Test
    fun cleanUpOfAFailingCoroutineCommitsAfterTheLoss() = booking {
        assertThatThrownBy {
            runBlocking {
                locks.withLockAndAwait(key) { lock ->
                    launch { error("failed") }
                    try {
                        awaitCancellation()
                    } finally {
                        clock.jump()
                        withContext(NonCancellable) {
                            // This transaction began before the loss was announced, and its failure waits for that.
                            service.required(Mono.fromCallable(lock::loss)).onErrorComplete().awaitSingleOrNull()
                            service.requiredAndAwait(audit)
                        }
                    }
                }
            }
        }.hasMessage("failed")

        assertThat(seatsOf("audit")).containsExactly(key)
    }

    @Test
    fun cleanUpOnAnotherThreadCommitsAlthoughTheCancelHandlerWaitsForIt() = booking {
        val cleanUp = service.required(audit).subscribeOn(Schedulers.boundedElastic())
        val work = Mono.deferContextual { context ->
            pauseThenTransaction.doOnCancel { cleanUp.contextWrite(context).toFuture().get() }
        }

        locks.withLock(key) { work }.onErrorComplete(LockLostException::class.java).block(Await.PATIENCE)

        assertThat(seatsOf("audit")).containsExactly(key)
    }

    @Test
    fun cleanUpOfACancelledCoroutineCommitsBeforeTheLossIsNoticed() = booking {
        runBlocking {
            launch {
                locks.withLockAndAwait(key) {
                    try {
                        this@launch.cancel()
                        awaitCancellation()
                    } finally {
                        clock.jump()
                        withContext(NonCancellable) { service.requiredAndAwait(audit) }
                    }
                }
            }
        }

        assertThat(seatsOf("audit")).containsExactly(key)
    }

    @Test
    fun cleanUpOfAnInterruptedFunctionCommits() = booking {
        assertThatThrownBy {
            BlockingLocks.of(locks).locked(key) {
                assertThatThrownBy { pauseThenTransaction.block(Await.PATIENCE) }
                Thread.interrupted()
                service.required(audit).block(Await.PATIENCE)
            }
        }.isInstanceOf(LockLostException::class.java)

        assertThat(seatsOf("audit")).containsExactly(key)
        assertThat(seatsOf("stale")).isEmpty()
    }

    @Test
    fun cleanUpThatBeganUnderTheLeaseNeedsItToCommit() = booking {
        val ended = CompletableFuture<Throwable>()
        val cleanUp = service.required(pause.then(write)).onErrorComplete(ended::complete)
        val started = CompletableFuture<Unit>()
        val work = Mono.usingWhen(
            Mono.just(key),
            { Mono.never<Void>().doOnRequest { started.complete(Unit) } },
            { cleanUp },
        )
        val call = locks.withLock(key) { work }.subscribe()
        assertThat(started).succeedsWithin(Await.PATIENCE)

        call.dispose()

        assertThat(ended).succeedsWithin(Await.PATIENCE).isInstanceOf(LockLostException::class.java)
        assertThat(seatsOf("stale")).isEmpty()
    }

    @Test
    fun cleanUpNeedsNoNestedLockOnceOneIsLost() = booking {
        val secondPause = Mono.fromRunnable<Void> { clock.jump(longLease.expiry()) }
        val inner = locks.withLock(key) { afterCancel(service.required(secondPause.then(audit))) }

        locks.withLock("outer", longLease) { inner }.onErrorComplete(LockLostException::class.java)
            .block(Await.PATIENCE)

        awaitAudit()
        assertThat(seatsOf("stale")).isEmpty()
    }

    @Test
    fun jobThatTheWorkHasLeftRunningIsNoCleanUp() = booking {
        val resumed = Sinks.empty<Void>()
        val job = CompletableFuture<CompletableFuture<*>>()
        val completed = CompletableFuture<Unit>()
        val laterTransaction = resumed.asMono().then(service.requiresNew(write))
        val call = locks.withLock(key) {
            Mono.deferContextual { context ->
                job.complete(service.readOnly(laterTransaction).contextWrite(context).toFuture())
                Mono.empty<Void>()
            }.doFinally { completed.complete(Unit) }
        }.toFuture()
        assertThat(completed).succeedsWithin(Await.PATIENCE)

        clock.jump()
        resumed.tryEmitEmpty()

        assertThat(job.get()).failsWithin(Await.PATIENCE)
        assertThat(call).failsWithin(Await.PATIENCE)
        assertThat(seatsOf("stale")).isEmpty()
    }

    @Test
    fun transactionRollsBackAfterTheWorksOwnReleaseHasFoundTheKeyGone() = booking {
        val call = locks.withLock(key) { lock ->
            locks.release(key, lock.value()).then(lock.release()).then(service.required(write))
        }

        assertThatThrownBy { call.block(Await.PATIENCE) }.isInstanceOf(LockLostException::class.java)
        assertThat(seatsOf("stale")).isEmpty()
    }

    @Test
    fun finallyOfAnInnerBlockingCallIsNoCleanUpIfOnlyTheOuterLockIsLost() = booking {
        val blocking = BlockingLocks.of(locks)

        assertThatThrownBy {
            blocking.locked(key) {
                blocking.locked("inner", longLease) {
                    assertThatThrownBy { pauseThenTransaction.block(Await.PATIENCE) }
                    Thread.interrupted()
                    service.required(audit).block(Await.PATIENCE)
                }
            }
        }.isInstanceOf(LockLostException::class.java)

        assertThat(seatsOf("audit")).isEmpty()
    }

    @Test
    fun readOnlyTransactionDoesNotFail() = booking {
        val read = Sinks.one<Any>()

        locks.withLock(key) { service.readOnly(pause.thenReturn("read")).doOnNext(read::tryEmitValue) }
            .onErrorComplete(LockLostException::class.java).block(Await.PATIENCE)

        assertThat(read.asMono().block(Await.PATIENCE)).isEqualTo("read")
    }

    @Test
    fun transactionCommitsAfterTheWorkHasReleasedOneKeyOfItsGroup() = booking {
        locks.withLocks(listOf("first", "second")) { held ->
            service.required(held.getValue("first").release().then(write))
        }.block(Await.PATIENCE)

        assertThat(seatsOf("stale")).containsExactly(key)
    }

    private fun seatsOf(writer: String) = fixture.seatsOf(writer)

    private fun awaitAudit() = Await.until("the clean-up has committed") { seatsOf("audit").size == 1 }

    private fun booking(test: Booking.() -> Unit) = fixture.booking(test)
}
