package io.redislock.spring.boot.owners

import io.redislock.LockLostException
import io.redislock.LockNotAcquiredException
import io.redislock.spring.boot.transactions.LedgerApplication
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.io.IOException
import java.lang.management.ManagementFactory
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import javax.management.ObjectName
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** How a reactive transaction begins and ends as an owner. [OwnerProgramsTest] has the turns and the terms. */
internal class KeptByTransactionTest {
    enum class Form(val around: LedgerApplication.(Mono<Int>) -> Mono<Int>) {
        METHOD({ required.mono(it) }),
        STREAM({ required.flux(it.flux()).single() }),
        SUSPENDING({ mono { required.suspending { it.awaitSingle() } } }),
        OPERATOR({ operator.transactional(it) }),
        UNDER_ANOTHER_LOCK({ body -> locks.withLock("outer") { required.mono(body) } }),
        UNSEEN({ unseenOperator.transactional(it) }),
    }

    @Test
    fun waitThatIsCancelledGivesItsTurnBack() = LedgerApplication.run {
        val rival = locks.acquire(KEY).block()!!
        val cancelled = locks.withLock(KEY) { Mono.just(0) }.timeout(Duration.ofMillis(10), Mono.just(0))
        val patient = locks.withLock(KEY, locks.defaults().waitAtMost(Await.PATIENCE)) { Mono.just(1) }

        val call = required.mono(cancelled.then(rival.release()).then(patient))

        assertThat(call.toFuture()).succeedsWithin(Await.PATIENCE.dividedBy(3)).isEqualTo(1)
    }

    @ParameterizedTest
    @EnumSource
    fun jobThatStartsAfterTheCommitFindsTheKeyFree(form: Form) = LedgerApplication.run {
        val job = CompletableFuture<Int>()
        val listener = object : TransactionSynchronization {
            override fun afterCommit() =
                Mono.fromRunnable<Void> { locked().subscribe(job::complete, job::completeExceptionally) }
        }

        form.around(this, register(listener).then(locked())).block(Await.PATIENCE)

        assertThat(job).succeedsWithin(Await.PATIENCE)
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = ["UNSEEN"])
    fun lossDuringAListenerBeforeTheCommitRollsBack(form: Form) = LedgerApplication.run {
        val ledger = Ledger()
        val listener = object : TransactionSynchronization {
            override fun beforeCommit(readOnly: Boolean) = Mono.fromRunnable<Void> { lose(KEY) }
        }

        val body = locked().then(ledger.write(1)).then(register(listener)).thenReturn(0)
        val call = ledger.start(form.around(this, body))

        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().havingRootCause()
            .isInstanceOf(LockLostException::class.java)
        assertThat(ledger.committedRows()).isEmpty()
    }

    @Test
    fun readHandleInATransactionLeavesTheMinimumHoldOfTheReadAroundIt() = LedgerApplication.run {
        val read = locks.defaults().readLock()
        val inner = locks.acquireOrFail("held-after", read).flatMap { it.release() }.thenReturn(1)

        locks.withLock("held-after", read.holdAfter(Duration.ofSeconds(20))) { required.mono(inner) }
            .block(Await.PATIENCE)

        assertThat(locks.acquire("held-after", locks.defaults().noWait()).block(Await.PATIENCE)).isNull()
    }

    @Test
    fun readsInsideALaterReadOfATransactionJoinItAsIfItHadAcquiredTheLock() = LedgerApplication.run {
        fun read(depth: Int): Mono<Int> =
            locks.withLock(KEY, locks.defaults().readLock()) { if (depth == 1) held() else read(depth - 1) }

        assertThat(required.mono(read(1).then(read(4))).block(Await.PATIENCE)!!).isEqualTo(1)
    }

    @Test
    fun joinedCallsAddNoChecksToTheCommit() = LedgerApplication.run {
        val callbacks = TransactionSynchronizationManager.forCurrentTransaction().map { it.synchronizations.size }
        val joined = Flux.range(0, 100).concatMap { required.mono(Mono.just(it)) }

        assertThat(required.mono(locked().thenMany(joined).then(callbacks)).block(Await.PATIENCE)!!).isLessThan(10)
    }

    @Test
    fun operatorThatIsNoBeanKeepsItsLockAndLendsIt() = LedgerApplication.run {
        val body = locked().then(requiresNew.mono(locked())).then(notSupported.mono(locked())).then(held())

        assertThat(unseenOperator.transactional(body).block(Await.PATIENCE)!!).isEqualTo(1)
        assertThat(locks.holds()).isEmpty()
    }

    @Test
    @Tag("slow")
    fun operatorThatIsNoBeanLeavesNoKeyIfSpringDoesNotReportItsEnd() = LedgerApplication.run {
        val failing = object : TransactionSynchronization {
            override fun beforeCommit(readOnly: Boolean) = Mono.error<Void>(IOException())
        }
        val begun = CompletableFuture<Unit>()
        val suspending = requiresNew.mono(Mono.never<Int>().doOnSubscribe { begun.complete(Unit) })

        val failed = Ledger().start(unseenOperator.transactional(locked("failed").then(register(failing))))
        val cancelled = Ledger().start(unseenOperator.transactional(locked("cancelled").then(suspending)))
        assertThat(failed).failsWithin(Await.PATIENCE)
        assertThat(begun).succeedsWithin(Await.PATIENCE)
        cancelled.cancel(false)

        Await.until("no key is left") { locks.holds().isEmpty() }
    }

    @ParameterizedTest
    @EnumSource(names = ["METHOD", "STREAM", "OPERATOR"])
    fun cancelLeavesNoKeyIfSpringNeverRollsBackTheSuspendedTransaction(form: Form) = LedgerApplication.run {
        val hanging = object : TransactionSynchronization {
            override fun beforeCompletion() = Mono.never<Void>()
        }
        val begun = CompletableFuture<Unit>()
        val inner = register(hanging).then(Mono.never<Int>().doOnSubscribe { begun.complete(Unit) })

        val call = Ledger().start(form.around(this, locked().then(requiresNew.mono(inner))))
        assertThat(begun).succeedsWithin(Await.PATIENCE)
        call.cancel(false)

        Await.until("no key is left") { locks.holds().isEmpty() }
    }

    @Test
    fun handleThatIsReleasedInsideIsKept() = LedgerApplication.run {
        val call = locks.acquireOrFail(KEY).flatMap { required.mono(it.release().then(held())) }

        assertThat(call.block(Await.PATIENCE)!!).isEqualTo(1)
        assertThat(locks.holds()).isEmpty()
    }

    @Test
    fun onlyPermitIsKeptButNotOneOfSeveral() = LedgerApplication.run {
        for ((permits, kept) in listOf(1 to 1, 2 to 0)) {
            val permit = locks.withLock(KEY, locks.defaults().permits(permits)) { Mono.just(0) }

            assertThat(required.mono(permit.then(permit).then(held())).block(Await.PATIENCE)!!).isEqualTo(kept)
        }
    }

    @Test
    fun minimumHoldLeavesNoTimer() = LedgerApplication.onRedis(RedisServer.shared()) {
        val hourly = locks.defaults().noWait().holdAtLeast(Duration.ofHours(1))
        val key = UUID.randomUUID().toString()
        val turnsBefore = countLiveTurns()

        Flux.range(0, 100).concatMap { required.mono(locks.withLock("$key:$it", hourly) { Mono.just(0) }) }
            .blockLast(Await.PATIENCE)

        assertThat(countLiveTurns() - turnsBefore).isLessThan(10)
        assertThat(locked("$key:0").toFuture()).failsWithin(Await.PATIENCE).withThrowableThat()
            .withCauseInstanceOf(LockNotAcquiredException::class.java)
    }

    private fun countLiveTurns(): Int {
        val histogram = ManagementFactory.getPlatformMBeanServer().invoke(
            ObjectName("com.sun.management:type=DiagnosticCommand"),
            "gcClassHistogram",
            arrayOf(emptyArray<String>()),
            arrayOf(Array<String>::class.java.name),
        )
        return Regex("""(\d+) +\d+ +io\.redislock\S*Turn\s""").find("$histogram")?.groupValues?.get(1)?.toInt() ?: 0
    }

    private fun LedgerApplication.locked(key: String = KEY) =
        locks.withLock(key, locks.defaults().noWait()) { Mono.just(0) }

    private fun LedgerApplication.held(): Mono<Int> = Mono.fromSupplier { locks.holds().count { it.key() == KEY } }

    private fun register(callback: TransactionSynchronization) =
        TransactionSynchronizationManager.forCurrentTransaction().doOnNext { it.registerSynchronization(callback) }

    private companion object {
        const val KEY = "account"
    }
}
