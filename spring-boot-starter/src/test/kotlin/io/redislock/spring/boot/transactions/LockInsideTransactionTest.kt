package io.redislock.spring.boot.transactions

import io.redislock.LockLostException
import io.redislock.LockNotAcquiredException
import io.redislock.reactor.RedisLock
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.transactions.LedgerApplication.Ledger
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.io.IOException
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.transaction.TransactionDefinition
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.reactive.executeAndAwait
import org.springframework.transaction.support.DefaultTransactionDefinition
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.test.StepVerifier

/** A reactive transaction keeps the locks that are acquired inside it. */
@ExtendWith(OutputCaptureExtension::class)
internal class LockInsideTransactionTest {
    enum class Transaction(val around: LedgerApplication.(Mono<Int>) -> Mono<Int>) {
        MONO({ required.mono(it) }),
        FLUX({ required.flux(it.flux()).single() }),
        OPERATOR({ operator.transactional(it) }),
        SUSPENDING({ mono { required.suspending { it.awaitSingle() } } }),
        FLOW({ required.flow(flow { emit(it.awaitSingle()) }).asFlux().single() }),
        EXECUTE_AND_AWAIT({ body -> mono { operator.executeAndAwait { body.awaitSingle() } } }),
        UNDER_ANOTHER_LOCK({ body -> locks.withLock(newKey()) { required.mono(body) } }),
    }

    enum class Locking(val around: LedgerApplication.(String, Mono<Int>) -> Mono<Int>) {
        WITH_LOCK({ key, work -> locks.withLock(key) { work } }),
        ANNOTATION({ key, work -> required.lockedMono(key, work) }),
        COROUTINE({ key, work -> mono { locks.withLockAndAwait(key) { work.awaitSingle() } } }),
        SEVERAL_KEYS({ key, work -> locks.withLocks(listOf(newKey(), key)) { work } }),
        HANDLE({ key, work -> Mono.usingWhen(locks.acquireOrFail(key), { work }, RedisLock::release) }),
        USING_WHEN({ key, work -> RedisLock.usingWhen(locks.acquireOrFail(key)) { work } }),
    }

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    @Tag("versions")
    fun concurrentCallsLoseNoUpdate(locking: Locking) = LedgerApplication.onRedis(RedisServer.shared()) {
        val ledger = Ledger().also { it.write(0).block(Await.PATIENCE) }
        val key = "$locking:${System.nanoTime()}"

        val calls = Flux.range(0, 200).flatMap { call ->
            val locked = locking.around(this, key, ledger.increment()).delayElement(Duration.ofMillis(1))
            Transaction.entries[call % Transaction.entries.size].around(this, locked)
        }

        assertThat(ledger.start(calls)).succeedsWithin(Await.PATIENCE)
        assertThat(ledger.committedRows()).containsExactly(200)
        assertThat(isHeld(key).block(Await.PATIENCE)!!).isEqualTo(0)
    }

    @Test
    fun everyLockLastsUntilTheCommitAndCanBeTakenAgain(output: CapturedOutput) = LedgerApplication.run {
        for (transaction in Transaction.entries) {
            for (locking in Locking.entries) {
                val locked = locking.around(this, KEY, Mono.just(0))

                val call = transaction.around(this, locked.then(locked).then(isHeld()))

                assertThat(call.block(Await.PATIENCE)!!).`as`("$transaction, $locking").isEqualTo(1)
                assertThat(locks.holds()).`as`("$transaction, $locking").isEmpty()
            }
        }
        assertThat(FlushedLog.read(output)).doesNotContain("is acquired inside")
    }

    @Test
    fun parallelBranchesOfOneTransactionExcludeEachOther() = LedgerApplication.run {
        val inside = AtomicInteger()
        val work = Mono.fromSupplier(inside::incrementAndGet).delayElement(Duration.ofMillis(1))
            .doOnNext { inside.decrementAndGet() }

        val call = required.mono(Flux.range(0, 200).flatMap { locks.withLock(KEY) { work } }.reduce(::maxOf))

        assertThat(call.block(Await.PATIENCE)!!).isEqualTo(1)
    }

    @Test
    fun busyKeyOfTheSameTransactionIsReportedAsUsual() = LedgerApplication.run {
        val once = locks.defaults().waitAtMost(Duration.ofMillis(20))
        val held = once.holdAtLeast(Duration.ofMinutes(1)).expiry(Duration.ofMinutes(2))
        val nested = locks.withLock(KEY) { locks.withLock(KEY, once) { Mono.just(0) } }
        val repeated = locks.withLock("job", held) { Mono.just(0) }.repeat(1).last()

        for (call in listOf(nested, repeated)) {
            StepVerifier.create(required.mono(call)).expectError(LockNotAcquiredException::class.java)
                .verify(Await.PATIENCE)
        }
    }

    @Test
    fun readersShareTheKeyAndAWriterMayFollow() = LedgerApplication.run {
        val read = locks.defaults().readLock()
        val readers = locks.withLock(KEY, read) { locks.withLock(KEY, read) { Mono.just(0) } }
        val writer = locks.withLock(KEY) { Mono.just(0) }

        val call = required.mono(readers.then(writer).then(readers).then(isHeld()))

        assertThat(call.block(Await.PATIENCE)!!).isEqualTo(1)
        assertThat(locks.holds()).isEmpty()
    }

    @Test
    fun suspendedTransactionLendsItsLockAndKeepsNoneOfTheInnerOnes() = LedgerApplication.run {
        val again = requiresNew.mono(locks.withLock(KEY) { Mono.just(0) })
        val ownTransaction = requiresNew.lockedMono("inner", Mono.just(0))
            .then(requiresNew.mono(locks.withLock("inner") { Mono.just(0) }))
            .then(notSupported.lockedMono("inner", Mono.just(0)))
        val steps = locks.withLock(KEY) { Mono.just(0) }.then(again).then(ownTransaction)

        val call = required.mono(steps.then(isHeld().zipWith(isHeld("inner")) { outer, inner -> outer - inner }))

        assertThat(call.block(Await.PATIENCE)!!).isEqualTo(1)
    }

    @Test
    fun callJoinsTheInnermostTransactionThatKeepsItsKey() = LedgerApplication.run {
        val locked = locks.withLock(KEY, locks.defaults().noWait()) { Mono.just(0) }
        val unseen = inTransaction(locked.then(requiresNew.mono(locked))) {}

        assertThat(required.mono(locked.then(unseen)).block(Await.PATIENCE)!!).isEqualTo(0)
    }

    @Test
    fun listenersBeforeAndAfterTheCommitCanLockTheKey() = LedgerApplication.run {
        val calls = AtomicInteger()
        val locked = locks.withLock(KEY, locks.defaults().noWait()) { Mono.fromSupplier(calls::incrementAndGet) }
        val listener = object : TransactionSynchronization {
            override fun beforeCommit(readOnly: Boolean) = locked.then()

            override fun afterCommit() = locked.then()

            override fun afterCompletion(status: Int) = locked.then()
        }

        required.mono(register(listener).then(locked)).block(Await.PATIENCE)

        assertThat(calls).hasValue(4)
        assertThat(locks.holds()).isEmpty()
    }

    @ParameterizedTest
    @EnumSource
    fun lossBeforeTheCommitRollsBack(transaction: Transaction) = LedgerApplication.run {
        val ledger = Ledger()
        val body = locks.withLock(KEY) { ledger.write(1) }.then(Mono.fromRunnable<Int> { lose(KEY) })

        val call = ledger.start(transaction.around(this, body.thenReturn(0)))

        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().havingRootCause()
            .isInstanceOf(LockLostException::class.java)
        assertThat(ledger.committedRows()).isEmpty()
    }

    @Test
    @Tag("slow")
    fun releasedHandleIsRenewedForItsTransaction() = LedgerApplication.run("redislock.expiry=1s") {
        val released = locks.acquireOrFail(KEY).flatMap(RedisLock::release)

        val call = required.mono(released.delayElement(Duration.ofMillis(1500)).then(isHeld()))

        assertThat(call.block(Await.PATIENCE)!!).isEqualTo(1)
    }

    @Test
    @Tag("slow")
    fun lockOutlastsACallOfAnotherManagerThatBeginsNoTransaction() = LedgerApplication.run {
        val locked = secondSupports.transactional(locks.withLock(KEY) { Mono.just(0) })

        val call = required.mono(locked.delayElement(Duration.ofMillis(1500)).then(isHeld()))

        assertThat(call.block(Await.PATIENCE)!!).isEqualTo(1)
    }

    @Test
    fun cancelOfASuspendedTransactionLeavesNoKey() = LedgerApplication.run {
        for (transaction in Transaction.entries) {
            val begun = CompletableFuture<Unit>()
            val inner = requiresNew.mono(Mono.never<Int>().doOnSubscribe { begun.complete(Unit) })
            val body = locks.withLock("$transaction") { Mono.just(0) }.then(inner)
            val call = Ledger().start(transaction.around(this, body))
            assertThat(begun).succeedsWithin(Await.PATIENCE)

            call.cancel(false)
        }

        Await.until("no key is left") { locks.holds().isEmpty() }
    }

    @Test
    fun checkedFailureBeforeTheCommitLeavesNoKey() = LedgerApplication.run {
        val failing = object : TransactionSynchronization {
            override fun beforeCommit(readOnly: Boolean) = Mono.error<Void>(IOException())
        }
        for (transaction in Transaction.entries) {
            val body = locks.withLock("$transaction") { register(failing) }.thenReturn(0)

            assertThat(Ledger().start(transaction.around(this, body))).failsWithin(Await.PATIENCE)
        }

        Await.until("no key is left") { locks.holds().isEmpty() }
    }

    @Test
    fun cancelOfTheOuterTransactionDoesNotFreeTheKeyOfAnInnerCommit() = LedgerApplication.run {
        val committing = CompletableFuture<Unit>()
        val heldAtRollback = CompletableFuture<Int>()
        val slowCommit = object : TransactionSynchronization {
            override fun beforeCompletion() =
                Mono.defer { if (committing.complete(Unit)) Mono.never() else Mono.empty<Void>() }

            override fun afterCompletion(status: Int) = isHeld().doOnNext(heldAtRollback::complete).then()
        }
        val inner = requiresNew.mono(locks.withLock(KEY) { register(slowCommit) }.thenReturn(0))
        val call = Ledger().start(required.mono(inner))
        assertThat(committing).succeedsWithin(Await.PATIENCE)

        call.cancel(false)

        assertThat(heldAtRollback).succeedsWithin(Await.PATIENCE).isEqualTo(1)
        Await.until("no key is left") { locks.holds().isEmpty() }
    }

    @Test
    fun readOnlyTransactionReleasesAtOnce() = LedgerApplication.run {
        val body = locks.withLock(KEY) { Mono.just(0) }.then(isHeld())

        assertThat(required.mono(inTransaction(body) { isReadOnly = true }).block(Await.PATIENCE)!!).isEqualTo(0)
    }

    @Test
    fun repeatableReadIsRefusedUnlessTheLockCameFirst() = LedgerApplication.run {
        val locked = locks.withLock(KEY, locks.defaults().reentrant()) { Mono.just(0) }
        val snapshot = inTransaction(locked) { isolationLevel = TransactionDefinition.ISOLATION_REPEATABLE_READ }
        val call = required.mono(snapshot)

        StepVerifier.create(call).expectErrorMatches { "REPEATABLE_READ" in it.message!! }.verify(Await.PATIENCE)
        assertThat(locks.withLock(KEY) { call }.block(Await.PATIENCE)!!).isEqualTo(0)
    }

    private fun register(callback: TransactionSynchronization) =
        TransactionSynchronizationManager.forCurrentTransaction().doOnNext { it.registerSynchronization(callback) }

    private fun LedgerApplication.inTransaction(body: Mono<Int>, define: DefaultTransactionDefinition.() -> Unit) =
        DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_REQUIRES_NEW).apply(define)
            .let { TransactionalOperator.create(manager, it).transactional(body) }

    private fun LedgerApplication.isHeld(key: String = KEY): Mono<Int> =
        Mono.fromSupplier { locks.holds().count { it.key() == key } }

    private fun Ledger.increment(): Mono<Int> = select().single().flatMap { replace(it + 1).thenReturn(it) }

    private companion object {
        const val KEY = "account"
        val keys = AtomicInteger()

        /** It sorts before the others. */
        fun newKey() = "0:${keys.incrementAndGet()}"
    }
}
