package io.redislock.spring.boot.transactions

import io.redislock.LockLostException
import io.redislock.reactor.RedisLock
import io.redislock.reactor.withLockAndAwait
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeUnit
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.core.scheduler.Schedulers

/** Closing ends a lease, but keeps its key until the transactions under it have ended. */
internal class CommitAtShutdownTest {
    private val fixture = JumpingClockFixture()
    private val begun = CompletableFuture<Unit>()
    private val gate = Sinks.empty<Void>()
    private val ended = CompletableFuture<String>()

    /** The ways to run a transaction that the cancel of a shutdown does not reach. */
    enum class Form(val start: Booking.(body: Mono<*>) -> Unit) {
        CLEAN_UP_OF_CANCELLED_LEADER({ body ->
            cancelOnceRunning(service.required(body)) { work -> locks.whileLeader(key) { work } }
        }),
        CLEAN_UP_UNDER_SEVERAL_KEYS({ body ->
            cancelOnceRunning(service.required(body)) { work -> locks.withLocks(listOf(key, "other")) { work }.flux() }
        }),
        CLEAN_UP_UNDER_REENTRANT_LOCK({ body ->
            cancelOnceRunning(service.required(body)) { work ->
                locks.withLock(key) { locks.withLock(key, locks.defaults().reentrant()) { work } }.flux()
            }
        }),
        CLEAN_UP_UNDER_USING_WHEN({ body ->
            cancelOnceRunning(service.required(body)) { work ->
                RedisLock.usingWhen(locks.acquireOrFail(key)) { work }.flux()
            }
        }),
        AFTER_COMMIT({ body -> service.mono(key, afterCommit(service.requiresNew(body))).subscribe({}, {}) }),
        NON_CANCELLABLE({ body ->
            mono { locks.withLockAndAwait(key) { withContext(NonCancellable) { service.requiredAndAwait(body) } } }
                .subscribe({}, {})
        }),
        SINGLE_FLIGHT({ body ->
            locks.singleFlight<Any>(key, Mono.empty()) { service.required(body).cache().cast(Any::class.java) }
                .subscribe({}, {})
        }),
    }

    @ParameterizedTest
    @EnumSource
    fun transactionCommitsWhileTheKeyIsHeld(form: Form) = fixture.booking {
        form.start(this, auditAfterGate())
        val closed = closeOnceBegun()

        gate.tryEmitEmpty()

        assertThat(ended).succeedsWithin(Await.PATIENCE).isEqualTo("committed")
        assertThat(fixture.seatsOf("audit")).containsExactly(key)
        assertThat(closed).succeedsWithin(Await.PATIENCE)
    }

    @ParameterizedTest
    @EnumSource
    fun pauseBeyondTheDeadlineRollsItBack(form: Form) = fixture.booking {
        form.start(this, auditAfterGate())
        closeOnceBegun()

        fixture.clock.jump()
        gate.tryEmitEmpty()

        assertRolledBack()
    }

    @Test
    @Tag("slow")
    fun deadlineStillCountsAfterTheCloseTimeout() = fixture.booking {
        Form.CLEAN_UP_OF_CANCELLED_LEADER.start(this, auditAfterGate())
        assertThat(closeOnceBegun()).succeedsWithin(Await.PATIENCE)

        fixture.clock.jump()
        gate.tryEmitEmpty()

        assertRolledBack()
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun cleanUpAfterTheCancelOfClosingCommitsOnlyUntilTheDeadline(paused: Boolean) = fixture.booking {
        val running = CompletableFuture<Unit>()
        locks.withLock(key) { untilCancelled(running, service.required(auditAfterGate())) }.subscribe({}, {})
        assertThat(running).succeedsWithin(Await.PATIENCE)
        locks.close().subscribe()
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        if (paused) fixture.clock.jump()
        gate.tryEmitEmpty()

        assertThat(ended).succeedsWithin(Await.PATIENCE).isEqualTo(if (paused) "rolled back" else "committed")
    }

    @Test
    fun transactionThatTheCancelReachesRollsBack() = fixture.booking {
        val call = service.mono(key, write.then(auditAfterGate())).toFuture()

        closeOnceBegun()

        assertRolledBack()
        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat()
            .withCauseInstanceOf(LockLostException::class.java)
        assertThat(fixture.seatsOf("stale")).isEmpty()
    }

    @Test
    fun bodyThatEndsHalfwayBeforeTheCancelArrivesRollsBack() = fixture.booking {
        fixture.clock.announcementDelay = Duration.ofMillis(100)

        locks.withLock(key) { lock ->
            val firstHalf = recordOutcome().then(audit).doOnSuccess { locks.close().subscribe() }
            service.required(firstHalf.then(Mono.defer { if (lock.isAcquired) write else Mono.empty() }))
        }.subscribe({}, {})

        assertRolledBack()
    }

    @Test
    fun bodyThatEndsHalfwayRollsBackIfTheCancelIsPassedOnLate() = fixture.booking {
        val cancelReturned = Sinks.empty<Void>()
        val firstHalf = recordOutcome().then(audit).doOnSuccess { begun.complete(Unit) }
        val late = Schedulers.fromExecutor { cancel ->
            Schedulers.parallel().schedule(cancelReturned::tryEmitEmpty, 20, TimeUnit.MILLISECONDS)
            Schedulers.parallel().schedule(cancel, 100, TimeUnit.MILLISECONDS)
        }
        locks.withLock(key) { service.required(firstHalf.then(cancelReturned.asMono())).cancelOn(late) }
            .subscribe({}, {})

        closeOnceBegun()

        assertRolledBack()
    }

    private fun Booking.auditAfterGate(): Mono<*> =
        recordOutcome().then(audit).doOnSuccess { begun.complete(Unit) }.then(gate.asMono())

    private fun recordOutcome() = register(
        object : TransactionSynchronization {
            override fun afterCompletion(status: Int) = Mono.fromRunnable<Void> {
                val committed = status == TransactionSynchronization.STATUS_COMMITTED
                ended.complete(if (committed) "committed" else "rolled back")
            }
        },
    )

    private fun Booking.closeOnceBegun(): CompletableFuture<*> {
        assertThat(begun).succeedsWithin(Await.PATIENCE)
        return locks.close().toFuture()
    }

    private fun assertRolledBack() {
        assertThat(ended).succeedsWithin(Await.PATIENCE).isEqualTo("rolled back")
        assertThat(fixture.seatsOf("audit")).isEmpty()
    }

    private companion object {
        fun cancelOnceRunning(cleanUp: Mono<*>, lock: (Mono<Void>) -> Flux<*>) {
            val running = CompletableFuture<Unit>()
            val call = lock(untilCancelled(running, cleanUp)).subscribe()
            assertThat(running).succeedsWithin(Await.PATIENCE)
            call.dispose()
        }

        fun untilCancelled(running: CompletableFuture<Unit>, cleanUp: Mono<*>): Mono<Void> = Mono.usingWhen(
            Mono.just(Unit),
            { Mono.never<Void>().doOnRequest { running.complete(Unit) } },
            { cleanUp.onErrorComplete(LockLostException::class.java) },
        )

        fun afterCommit(callback: Mono<*>) = register(
            object : TransactionSynchronization {
                override fun afterCommit() = callback.then()
            },
        )

        fun register(callbacks: TransactionSynchronization): Mono<*> =
            TransactionSynchronizationManager.forCurrentTransaction().doOnNext { it.registerSynchronization(callbacks) }
    }
}
