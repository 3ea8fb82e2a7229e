package io.redislock.spring.boot.leader

import io.lettuce.core.RedisClient
import io.r2dbc.spi.ConnectionFactories
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLocksAndAwait
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Leader
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.io.IOException
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.ConfigurableApplicationContext
import org.springframework.context.Lifecycle
import org.springframework.context.SmartLifecycle
import org.springframework.context.annotation.Bean
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.transaction.annotation.EnableTransactionManagement
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.reactive.executeAndAwait
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** Stops a leader between the charge and the receipt of a locked payment, on a real Redis. */
@ExtendWith(OutputCaptureExtension::class)
@Tag("versions")
internal class LeaderStopTest {
    private val prefix = "${UUID.randomUUID()}:"
    private val steps = CopyOnWriteArrayList<String>()
    private val charged = CompletableFuture<Unit>()
    private val client = RedisClient.create(RedisServer.shared().uri())
    private val redis = client.connect().sync()
    private val onRedis = Contexts.withDefaultDrain(RedisServer.shared())
        .withPropertyValues("redislock.key-prefix=$prefix")
    private lateinit var context: ConfigurableApplicationContext
    private val locks by lazy { context.getBean(ReactiveRedisLocks::class.java) }
    private val methods by lazy { context.getBean(Methods::class.java) }
    private val operator by lazy { context.getBean(TransactionalOperator::class.java) }

    @AfterEach
    fun disconnect() = client.shutdown(Duration.ZERO, Await.PATIENCE)

    @ParameterizedTest
    @ValueSource(
        strings = [
            "annotated", "suspending", "withLock", "withLocks", "callable", "usingWhen", "andAwait", "keysAndAwait",
            "reentrant", "insideStream", "insideStopping", "lateCancel", "lockedTransaction", "insideTransaction",
            "insideOperator", "insideExecuteAndAwait",
        ],
    )
    fun runningPaymentFinishesAndNoOtherStarts(form: String, log: CapturedOutput) = lead(orders(form)) {
        val closed = beginClosing()
        assertThat(Await.within(MOMENT) { redis.pttl(prefix + "relay") <= 2000 }).isFalse()

        charged.complete(Unit)

        assertThat(closed).succeedsWithin(Await.PATIENCE)
        val commit = listOf("commit").filter { "Transaction" in form || "Operator" in form || "Execute" in form }
        assertThat(steps).isEqualTo(listOf("charge", "receipt") + commit)
        assertThat(redis.pttl(prefix + "relay")).isLessThanOrEqualTo(2000)
        assertThat(FlushedLog.read(log)).doesNotContain("failed", "was lost")
    }

    @Test
    fun transactionThatEndsAfterItsKeyIsReleasedIsNotReportedAsFailed(log: CapturedOutput) {
        val untilTermEnds = RedisLock.current().zipWith(TransactionSynchronizationManager.forCurrentTransaction())
            .doOnNext {
                it.t2.registerSynchronization(
                    object : TransactionSynchronization {
                        override fun afterCompletion(status: Int) = it.t1.lost().delayElement(MOMENT).then()
                    },
                )
            }
        lead({ operator.transactional(methods.single("1", payment()).then(noteCommit()).then(untilTermEnds)).flux() }) {
            val closed = beginClosing()
            charged.complete(Unit)

            assertThat(closed).succeedsWithin(Await.PATIENCE)
            assertThat(steps).containsExactly("charge", "receipt", "commit")
            assertThat(FlushedLog.read(log)).doesNotContain("failed", "was lost")
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["annotated", "suspending", "andAwait"])
    fun parallelPaymentsAllFinish(form: String) = lead({ Flux.range(0, 99).flatMap({ pay(form, "$it") }, 8) }) {
        Await.until("all are charged") { steps.size == 8 }
        val closed = beginClosing()

        charged.complete(Unit)

        assertThat(closed).succeedsWithin(Await.PATIENCE)
        assertThat(steps.groupingBy { it }.eachCount()).isEqualTo(mapOf("charge" to 8, "receipt" to 8))
    }

    /** Each of these would cancel the payment if the stop's own cancel were withheld, as a disconnect's is. */
    @ParameterizedTest
    @ValueSource(strings = ["source", "poller", "timeout"])
    fun paymentFinishesAlthoughItsPipelineWouldFailDuringTheShutdown(cause: String) {
        val sourceStopped = CompletableFuture<Unit>()
        val due = CompletableFuture<Unit>()
        val source = object : SmartLifecycle {
            override fun start() = Unit

            override fun isRunning() = !sourceStopped.isDone

            override fun stop() = check(sourceStopped.completeExceptionally(IOException("stopped")))

            override fun getPhase() = Int.MAX_VALUE - 1
        }
        val pipeline = {
            when (cause) {
                "source" -> Flux.just(Unit).concatWith(Mono.fromFuture(sourceStopped, true))
                    .flatMap { pay("annotated", "1") }
                "poller" -> Flux.interval(Duration.ofMillis(5)).delaySubscription(Mono.fromFuture(due, true))
                    .concatMap { methods.single("poll", Mono.empty()) }.mergeWith(pay("annotated", "1"))
                else -> pay("annotated", "1").timeout(Mono.fromFuture(due, true)).flux()
            }
        }
        lead(pipeline, onRedis.withBean(SmartLifecycle::class.java, Supplier { source })) {
            val closed = beginClosing()
            due.complete(Unit)
            assertThat(sourceStopped).isDone()
            assertThat(Await.within(MOMENT) { "cancel" in steps }).isFalse()

            charged.complete(Unit)

            assertThat(closed).succeedsWithin(Await.PATIENCE)
            assertThat(steps).containsExactly("charge", "receipt")
        }
    }

    @Test
    fun loopOfASuspendingLeaderFinishesItsPayment() {
        val leader = SuspendingLeader {
            repeat(9) { locks.withLockAndAwait("$it") { payment().awaitSingleOrNull() } }
        }
        run(onRedis.withBean(leader)) {
            val closed = beginClosing()
            charged.complete(Unit)
            assertThat(closed).succeedsWithin(Await.PATIENCE)
            assertThat(steps).containsExactly("charge", "receipt")
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["stop", "stopAndAwait", "stream", "streamTransaction", "stopInTransaction"])
    fun otherWorkIsCancelledAtOnce(form: String) = lead(orders(form)) {
        assertThat(beginClosing()).succeedsWithin(Duration.ofSeconds(4))
        assertThat(steps).containsExactly("charge", "cancel")
    }

    @ParameterizedTest
    @ValueSource(strings = ["annotated", "andAwait", "insideTransaction"])
    fun lossCancelsAtOnceEvenAfterTheStop(form: String) = lead(orders(form)) {
        val closed = beginClosing()
        redis.del(prefix + "relay")
        assertThat(closed).succeedsWithin(Duration.ofSeconds(10))
        assertThat(steps).containsExactly("charge", "cancel")
    }

    @ParameterizedTest
    @ValueSource(strings = ["annotated", "andAwait", "insideTransaction"])
    fun ownTimeoutCancelsAtOnce(form: String) {
        val due = CompletableFuture<Unit>()
        lead({ pay(form, "1").timeout(Mono.fromFuture(due), Mono.never()).flux() }) {
            due.complete(Unit)
            Await.until("the payment is cancelled") { "cancel" in steps }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["annotated", "andAwait"])
    fun ownTimeoutInsideFinishingWorkCancelsAtOnce(form: String) {
        val due = CompletableFuture<Unit>()
        lead({ methods.single("all", pay(form, "1").timeout(Mono.fromFuture(due), Mono.empty())).flux() }) {
            val closed = beginClosing()
            due.complete(Unit)
            assertThat(closed).succeedsWithin(Duration.ofSeconds(10))
            assertThat(steps).containsExactly("charge", "cancel")
        }
    }

    @Test
    fun ownTimeoutOfACleanUpCancelsAtOnce() {
        val leader = SuspendingLeader {
            try {
                charge().awaitSingleOrNull()
            } finally {
                withContext(NonCancellable) {
                    withTimeoutOrNull(100) {
                        locks.withLockAndAwait("relay", locks.defaults().reentrant()) { awaitCancellation() }
                    }
                    steps += "cleaned up"
                }
            }
        }
        val own = ReactiveRedisLocks.builder(client).keyPrefix(prefix).drainTimeout(Duration.ofHours(1)).build()
        run(onRedis.withBean(ReactiveRedisLocks::class.java, Supplier { own }).withBean(leader)) {
            context.stop()
            Await.until("the clean-up has ended") { "cleaned up" in steps }
        }
    }

    @Test
    fun blockStillTimesOutAndEmitsToItsFlow() {
        val leader = SuspendingLeader {
            assertThat(withTimeoutOrNull(50) { locks.withLockAndAwait("1") { awaitCancellation() } } as Any?).isNull()
            flow {
                locks.withLockAndAwait("1") {
                    emit(flow { locks.withLockAndAwait("3") { emit("charge") } }.toList().single())
                    locks.withLockAndAwait("2") { coroutineScope { flowOf("receipt").collect { emit(it) } } }
                }
            }.collect { steps += it }
            awaitCancellation()
        }
        run(onRedis.withBean(leader)) {
            Await.until("both are emitted") { steps == listOf("charge", "receipt") }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["annotated", "andAwait", "insideTransaction"])
    @Tag("slow")
    fun workGetsTheDrainsTimeAtMostWhereNoDrainFollows(form: String, log: CapturedOutput) {
        val own = ReactiveRedisLocks.builder(client).keyPrefix(prefix).drainTimeout(Duration.ofSeconds(1)).build()
        lead(orders(form), onRedis.withBean(ReactiveRedisLocks::class.java, Supplier { own })) {
            context.stop()
            assertThat(Await.within(MOMENT) { "cancel" in steps }).isFalse()
            Await.until("the payment is cancelled") { "cancel" in steps }
            Await.until("it is logged") { "not finished within the drain timeout" in FlushedLog.read(log) }
            Await.until("the key is free") { redis.exists(prefix + "relay") == 0L }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["annotated", "andAwait"])
    fun inMemoryLocksCancelAtOnceAndKeepNoKey(form: String) = lead(orders(form), LeaderContexts.inMemory()) {
        context.stop()
        Await.until("the payment is cancelled") { "cancel" in steps }
        assertThat(Await.within(Duration.ofSeconds(1)) { locks.query("relay").block() == null }).isTrue()
    }

    @Test
    fun ownDisposeOfWhileLeaderCancelsAtOnce() {
        onRedis.withInitializer { context = it }.run {
            val candidacy = locks.whileLeader("relay") { locks.withLock("1") { payment() } }.subscribe()
            Await.until("the order is charged") { "charge" in steps }
            candidacy.dispose()
            Await.until("the key is free") { redis.exists(prefix + "relay") == 0L }
            assertThat(steps).containsExactly("charge", "cancel")
        }
    }

    @Test
    fun keyStaysTakenWhileABlockingStepIgnoresTheCancel() {
        val batch = Mono.fromCallable { steps.add("charge").also { charged.join() } }
        lead({ batch.subscribeOn(Schedulers.boundedElastic()).repeat() }) {
            val start = System.nanoTime()
            context.close()
            val left = redis.pttl(prefix + "relay")
            assertThat(left).isBetween(1990 - Duration.ofNanos(System.nanoTime() - start).toMillis(), 2000)
            assertThat(left).`as`("closing does not wait for it").isPositive()
        }
    }

    private fun orders(form: String): () -> Flux<*> = { Flux.range(0, 9).concatMap { pay(form, "$it") } }

    private fun payment(): Mono<Void> = charge().then(saveReceipt())

    private fun charge(): Mono<Unit> =
        Mono.fromFuture(charged, true).doOnSubscribe { steps += "charge" }.doOnCancel { steps += "cancel" }

    private fun saveReceipt(): Mono<Void> =
        locks.withLock("receipt:${UUID.randomUUID()}") { Mono.fromRunnable { steps += "receipt" } }

    private fun pay(form: String, id: String): Mono<Void> {
        val work = payment()
        val stopping = locks.defaults().stopOnCancel()
        return when (form) {
            "annotated" -> methods.single(id, work)
            "suspending" -> mono { methods.suspending(id, work) }
            "withLock" -> locks.withLock(id) { work }
            "withLocks" -> locks.withLocks(listOf(id, "other")) { work }
            "callable" -> locks.withLockCallable(id) { charge().block().also { saveReceipt().block() } }
            "usingWhen" -> RedisLock.usingWhen(locks.acquireOrFail(id)) { work }
            "andAwait" -> mono { locks.withLockAndAwait(id) { work.awaitSingleOrNull() } }
            "keysAndAwait" -> mono { locks.withLocksAndAwait(listOf(id, "other")) { work.awaitSingleOrNull() } }
            "reentrant" -> locks.withLock("relay", locks.defaults().reentrant()) { work }
            "insideStream" -> locks.withLockMany("all") { methods.single(id, work) }.then()
            "insideStopping" -> locks.withLock("all", stopping) { methods.single(id, work) }
            "lateCancel" -> methods.single(id, work).cancelOn(Schedulers.boundedElastic())
            "lockedTransaction" -> methods.single(id, methods.transactional(work.then(noteCommit())))
            "insideTransaction" -> methods.transactional(methods.single(id, work).then(noteCommit()))
            "insideOperator" -> operator.transactional(methods.single(id, work).then(noteCommit()))
            "insideExecuteAndAwait" -> mono {
                operator.executeAndAwait {
                    locks.withLockAndAwait(id) { work.awaitSingleOrNull() }
                    noteCommit().awaitSingleOrNull()
                }
            }
            "stop" -> locks.withLock(id, stopping) { work }
            "stopAndAwait" -> mono { locks.withLockAndAwait(id, stopping) { work.awaitSingleOrNull() } }
            "stopInTransaction" ->
                methods.transactional(methods.single("first", Mono.empty()).then(locks.withLock(id, stopping) { work }))
            "stream" -> locks.withLockMany(id) { work }.then()
            "streamTransaction" -> operator.transactional(methods.single(id, work).flux().hide()).then()
            else -> error(form)
        }.then()
    }

    private fun noteCommit(): Mono<Void> = TransactionSynchronizationManager.forCurrentTransaction().doOnNext {
        it.registerSynchronization(
            object : TransactionSynchronization {
                override fun afterCommit() = Mono.fromRunnable<Void> { steps += "commit" }
            },
        )
    }.then()

    private fun ApplicationContextRunner.withBean(leader: SuspendingLeader) =
        withBean(SuspendingLeader::class.java, Supplier { leader })

    private fun lead(work: () -> Flux<*>, runner: ApplicationContextRunner = onRedis, test: () -> Unit) =
        run(runner.withBean(ReactiveLeader::class.java, Supplier { ReactiveLeader(work) }), test)

    private fun run(runner: ApplicationContextRunner, test: () -> Unit) {
        runner.withUserConfiguration(Transactions::class.java, Methods::class.java)
            .withInitializer { context = it }
            .run {
                try {
                    Await.until("the first order is charged") { "charge" in steps }
                    test()
                } finally {
                    charged.complete(Unit)
                }
            }
    }

    /** Returns once the locks have begun to close, which is after the leader's stop. */
    private fun beginClosing(): CompletableFuture<*> {
        val lifecycle = locks as Lifecycle
        val closed = CompletableFuture.runAsync(context::close) { Thread(it).start() }
        Await.until("the locks close") { !lifecycle.isRunning }
        return closed
    }

    class ReactiveLeader(private val work: () -> Flux<*>) {
        @Leader("relay")
        fun relay(): Flux<*> = work()
    }

    class SuspendingLeader(private val work: suspend () -> Unit) {
        @Leader("relay")
        suspend fun relay() = work()
    }

    open class Methods {
        @Locked("#p0")
        open fun single(id: String, work: Mono<Void>): Mono<Void> = work

        @Locked("#p0")
        open suspend fun suspending(id: String, work: Mono<Void>) {
            work.awaitSingleOrNull()
        }

        @Transactional
        open fun transactional(work: Mono<Void>): Mono<Void> = work
    }

    @EnableTransactionManagement
    class Transactions {
        @Bean
        fun manager() = R2dbcTransactionManager(ConnectionFactories.get("r2dbc:h2:mem:///leader"))

        @Bean
        fun operator(manager: R2dbcTransactionManager) = TransactionalOperator.create(manager)
    }

    private companion object {
        val MOMENT: Duration = Duration.ofMillis(100)
    }
}
