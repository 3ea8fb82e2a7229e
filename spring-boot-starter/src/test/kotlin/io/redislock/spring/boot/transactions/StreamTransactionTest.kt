package io.redislock.spring.boot.transactions

import io.r2dbc.spi.ConnectionFactory
import io.redislock.spring.boot.Contexts
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import kotlinx.coroutines.cancel
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.onCompletion
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.junit.jupiter.params.provider.MethodSource
import org.springframework.beans.factory.config.BeanDefinitionCustomizer
import org.springframework.r2dbc.connection.ConnectionFactoryUtils
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.transaction.TransactionDefinition
import org.springframework.transaction.reactive.ReactiveResourceSynchronization
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.support.DefaultTransactionDefinition
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/**
 * A nested stream with a transaction of its own, in the cases that [SameAsSpringTest] cannot have: after a cancel, or
 * with a consumer that runs beside the stream. The caller's transaction is number 1.
 */
@Tag("slow")
@Tag("versions")
internal class StreamTransactionTest {
    enum class Caller { UNDER_A_LOCK, OUTSIDE_ANY_LOCK }

    enum class Stop { TAKE, CAUGHT_FAILURE, TIMEOUT }

    private val database = ObservedDatabase("r2dbc:h2:mem:///${UUID.randomUUID()}", "written")
    private val history = CopyOnWriteArrayList<String>()
    private val connections = ObservedDatabase.Borrowed(history::add)
    private val manager = TransactionSynchronizationManager.forCurrentTransaction()
    private val operator = TransactionalOperator.create(
        R2dbcTransactionManager(database),
        DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_REQUIRES_NEW),
    )
    private val gate = Sinks.empty<Void>()
    private val timeout = Sinks.empty<Void>()
    private val workBegun = Sinks.empty<Void>()
    private val streamEnded = Sinks.empty<Void>()
    private val untilWorkBegins = Flux.just(1).concatWith(workBegun.asMono().then(Mono.empty()))
    private val endless = write(1).thenMany(Flux.just(1)).concatWith(Mono.never())
    private lateinit var plain: CallTreeMethods
    private lateinit var required: CallTreeMethods
    private lateinit var notSupported: CallTreeMethods
    private lateinit var requiresNew: CallTreeMethods
    private lateinit var otherManager: CallTreeMethods

    @AfterEach
    fun closeDatabase() = database.close()

    @ParameterizedTest
    @MethodSource("cancels")
    fun callerKeepsItsWritesAfterCancellingTheStream(caller: Caller, shape: Shape, stop: Stop) = inApplication {
        val consumed = stream(caller, shape, endless).concatMap { write(2).thenReturn(it) }
        val stopped = when (stop) {
            Stop.TAKE -> consumed.take(1)
            Stop.CAUGHT_FAILURE -> consumed.map<Int> { throw CallTreeRun.PlannedFailure() }.onErrorComplete()
            Stop.TIMEOUT -> consumed.concatMap { open(timeout).then(Mono.never<Int>()) }.timeoutTo(Flux.empty())
        }
        val call = start(caller, stopped.then(write(3)))

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertCommitted(3)
    }

    @ParameterizedTest
    @EnumSource
    fun cancelOfAnEnclosingStreamReturnsTheTransactionThatItHasPassedOn(caller: Caller) = inApplication {
        val call = start(caller, stream(caller, Shape.FLUX, requiresNew.flux(endless)).take(1).then(write(2)))

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertCommitted(2)
    }

    @ParameterizedTest
    @EnumSource
    fun callerKeepsItsWritesAfterCancellingAMethodThatFinishes(caller: Caller) = inApplication {
        val failing = write(1).thenMany(Flux.just(1)).concatWith(gate.asMono().then(fail()))
        val call = start(caller, requiresNew.finishingFlux("stream", failing).take(1).then(write(2)).then(open(gate)))

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertCommitted(2)
    }

    /** The work's pause lets a rollback that does not wait go first. */
    @ParameterizedTest
    @MethodSource("consumers")
    fun cancelDuringFinishingWorkOfTheConsumerFailsTheCommit(caller: Caller, passedOn: Boolean) = inApplication {
        val pause = gate.asMono().then(Mono.delay(Duration.ofMillis(150)))
        val work = plain.finishingMono("work", write(2).then(pause).then(write(3)).thenReturn(0))
        val rows = if (passedOn) requiresNew.flux(endless) else endless
        val consumed = stream(caller, Shape.FLUX, rows).concatMap { work }
        val call = start(caller, write(0).thenMany(consumed.timeoutTo(write(4).thenMany(Flux.empty()))).then())
        awaitCommand("(0, 2)")
        timeout.tryEmitEmpty()
        awaitCommand("(0, 4)")
        gate.tryEmitEmpty()

        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withMessageContaining("Collect the stream")
        assertCommitted()
        assertThat(transactionOf(3)).isEqualTo(transactionOf(2))
    }

    /** The test's thread both emits and cancels, so the stream itself cannot have a statement on its way. */
    @ParameterizedTest
    @MethodSource("consumers")
    fun consumersWorkFinishesAfterACancelOnTheThreadOfTheStream(caller: Caller, passedOn: Boolean) = inApplication {
        val emit = Sinks.empty<Void>()
        val row = emit.asMono().thenReturn(1).concatWith(Mono.never())
        val work = plain.finishingMono("work", write(1).then(gate.asMono()).then(write(2)).thenReturn(0))
        val consumed = stream(caller, Shape.FLUX, if (passedOn) requiresNew.flux(row) else row).flatMap { work }
        val call = start(caller, consumed.timeoutTo(Flux.empty()).then())
        openWhenAwaited(emit)
        Await.until("the work waits") { gate.currentSubscriberCount() > 0 }
        timeout.tryEmitEmpty()
        gate.tryEmitEmpty()

        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withMessageContaining("Collect the stream")
        assertWorkIsRolledBackIn(if (passedOn) 3 else 2)
    }

    @Test
    fun failureThatSplitsFinishingWorkOfTheConsumerFailsTheCommit() = inApplication {
        val work = write(2).then(open(timeout)).then(gate.asMono()).then(write(3)).thenReturn(0)
        val rows = requiresNew.flux(Flux.just(1).concatWith(timeout.asMono().then(fail())))
        val consumed = rows.concatMap { plain.finishingMono("work", work) }.onErrorComplete()

        assertThat(start(Caller.UNDER_A_LOCK, consumed.then(open(gate)))).failsWithin(Await.PATIENCE)
            .withThrowableThat().withMessageContaining("Collect the stream")
        assertCommitted()
    }

    @ParameterizedTest
    @MethodSource("consumers")
    fun callerWaitsForFinishingWorkThatOutlastsTheStream(caller: Caller, autoCommits: Boolean) = inApplication {
        val rows = (if (autoCommits) notSupported else requiresNew).lockedFlux("stream", untilWorkBegins)
        val body = consumeUntilTimeout(rows.concatWith(open(streamEnded).then(Mono.empty()))).then(fail())
        val transaction = operator.transactional(body)
        val call = observe(if (caller == Caller.UNDER_A_LOCK) plain.lockedMono("caller", transaction) else transaction)

        assertThat(call).failsWithin(Await.PATIENCE)
        assertWorkIsRolledBackIn(1)
    }

    @Test
    fun callerWaitsForSuchWorkInATransactionOfAnotherManager() = inApplication {
        val rows = otherManager.flux(untilWorkBegins).concatWith(open(streamEnded).then(Mono.empty()))
        val body = consumeUntilTimeout(rows, otherManager::mono).then(fail())

        assertThat(observe(plain.lockedMono("caller", operator.transactional(body)))).failsWithin(Await.PATIENCE)
        assertWorkIsRolledBackIn(1)
    }

    @Test
    fun enclosingStreamWaitsForFinishingWorkThatOutlastsTheOneItHasPassedOn() = inApplication {
        val rows = requiresNew.flux(requiresNew.flux(untilWorkBegins).concatWith(open(streamEnded).then(Mono.never())))

        assertThat(start(Caller.UNDER_A_LOCK, consumeUntilTimeout(rows))).failsWithin(Await.PATIENCE)
            .withThrowableThat().withMessageContaining("Collect the stream")
        assertWorkIsRolledBackIn(2)
    }

    @Test
    fun cancelFailsTheCommitIfTheStreamHasBegunToPassAnotherOnDuringTheWork() = inApplication {
        val passedOn = requiresNew.flux(Flux.just(2).concatWith(open(timeout).then(Mono.never())))
        val work = plain.finishingMono("work", open(workBegun).then(gate.asMono()).thenReturn(0))
        val consumed = requiresNew.flux(untilWorkBegins.concatWith(passedOn)).filter { it == 1 }.flatMap { work }

        assertThat(start(Caller.UNDER_A_LOCK, consumed.timeoutTo(Flux.empty()).then(open(gate))))
            .failsWithin(Await.PATIENCE).withThrowableThat().withMessageContaining("Collect the stream")
    }

    @Test
    fun consumerSharesTheCallbacksOfAStreamThatWasSuspended() = inApplication {
        val rows = requiresNew.flux(operator.transactional(write(1)).thenMany(untilWorkBegins))

        assertThat(start(Caller.UNDER_A_LOCK, rows.concatMap { register("consumer").then(open(workBegun)) }.then()))
            .succeedsWithin(Await.PATIENCE)
        assertThat(history).containsSubsequence("consumer commits", "COMMIT of transaction 2", "consumer: 0")
    }

    @Test
    fun cancelledCollectorDoesNotSeeItsFlowComplete() = inApplication {
        val rows = required.flow(flow { (1..5).forEach { emit(it) } })
        val collector = mono {
            try {
                rows.collect { if (it == 2) cancel() }
                history += "completed"
            } finally {
                gate.tryEmitEmpty()
            }
        }

        plain.lockedMono("caller", collector.thenReturn(0)).onErrorComplete().subscribe()

        gate.asMono().block(Await.PATIENCE)
        assertThat(history).doesNotContain("completed")
    }

    @Test
    fun streamSharesTheConnectionThatItsConsumerHasOpened() = inApplication {
        val rest = gate.asMono().then(write(2)).then(operator.transactional(write(3)))
        val rows = notSupported.flux(Flux.just(1).concatWith(rest.then(Mono.empty())))
        val consumed = rows.concatMap { write(1).then(open(gate)) }

        assertThat(start(Caller.UNDER_A_LOCK, consumed.then())).succeedsWithin(Await.PATIENCE)
        assertCommitted(1, 2, 3)
    }

    /** Spring registers the connection's callback first. It then hashes the factory, as it binds the connection. */
    @ParameterizedTest
    @MethodSource("consumers")
    fun streamMayEmitAndQueryWhileItsConsumerBindsAConnection(caller: Caller, passedOn: Boolean) = inApplication {
        val binding = Sinks.empty<Void>()
        val second = object : ConnectionFactory by database {
            override fun hashCode(): Int {
                val frames = Throwable().stackTrace.dropWhile { it.methodName != "bindResource" }
                if (frames.getOrNull(1)?.className == ConnectionFactoryUtils::class.java.name) binding.tryEmitEmpty()
                return 0
            }
        }
        val used = CopyOnWriteArrayList<Any>()
        val query = ConnectionFactoryUtils.getConnection(second).doOnNext(used::add).then()
        val rest = query.then(streamEnded.asMono()).thenReturn(3)
        val rows = Flux.concat(Mono.just(1), binding.asMono().thenReturn(2), rest)
        val consumed = stream(caller, Shape.FLUX, if (passedOn) requiresNew.flux(rows) else rows).filter { it == 1 }
            .flatMap { gate.asMono().then(query).then(open(streamEnded)) }
        val call = start(caller, consumed.then())
        Await.until("the stream waits") { binding.currentSubscriberCount() > 0 && gate.currentSubscriberCount() > 0 }
        gate.tryEmitEmpty()

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertThat(used).hasSize(2).containsOnly(used[0])
        assertCommitted()
    }

    @Test
    fun streamSeesWhatItsConsumerHasBoundOrUnboundAfterItsNextElement() = inApplication {
        val look = manager.doOnNext { history += "session ${it.hasResource("session")}" }.then(Mono.empty<Int>())
        val consumed = requiresNew.flux(Flux.concat(Flux.just(1, 2), look, Flux.just(3, 4), look)).flatMap { row ->
            manager.doOnNext {
                if (row == 1) it.bindResource("session", "open")
                if (row == 3) it.unbindResource("session")
            }
        }

        assertThat(start(Caller.UNDER_A_LOCK, consumed.then())).succeedsWithin(Await.PATIENCE)
        assertThat(history.filter { it.startsWith("session") }).containsExactly("session true", "session false")
    }

    @Test
    fun consumerSeesTheIsolationLevelOfTheStreamUntilItEnds() = inApplication {
        val levels = CopyOnWriteArrayList<Int?>()
        val look = manager.doOnNext { levels += it.currentTransactionIsolationLevel }.then()
        val body = look.thenMany(requiresNew.flux(Flux.just(1)).flatMap { look }).then(look).thenReturn(0)
        val serializable = TransactionDefinition.ISOLATION_SERIALIZABLE
        val definition = DefaultTransactionDefinition().apply { isolationLevel = serializable }
        val transaction = TransactionalOperator.create(R2dbcTransactionManager(database), definition)

        assertThat(observe(plain.lockedMono("caller", transaction.transactional(body)))).succeedsWithin(Await.PATIENCE)
        assertThat(levels).containsExactly(serializable, null, serializable)
    }

    @Test
    fun finishingWorkOfTheStreamItselfDoesNotFailTheCommit() = inApplication {
        val work = plain.finishingFlux("work", Flux.just(1).concatWith(gate.asMono().then(write(1)).thenReturn(2)))
        val call = start(Caller.UNDER_A_LOCK, requiresNew.flux(work).take(1).then(write(2)).then(open(gate)))

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertCommitted(2)
        assertThat(transactionOf(1)).isEqualTo(2)
    }

    @ParameterizedTest
    @EnumSource
    fun cancelledCallerWaitsForAStreamInFinishingWork(caller: Caller) = inApplication {
        val rows = Flux.just(1).concatWith(gate.asMono().thenReturn(2))
        val work = plain.finishingMono("work", requiresNew.flux(rows).concatMap(::write).then(Mono.just(0)))
        val call = start(caller, register("caller").then(write(0)).then(work).then(write(3)))
        awaitCommand("(0, 1)")
        call.cancel(true)
        gate.tryEmitEmpty()

        assertCommitted(1, 2)
        assertThat(history.filter { it.startsWith("caller") }).containsExactly("caller completes", "caller: 1")
    }

    @ParameterizedTest
    @EnumSource
    fun commitBesideAStreamThatIsNotAwaitedCallsTheCallersCallbacks(caller: Caller) = inApplication {
        val emitted = Sinks.empty<Void>()
        val rows = stream(caller, Shape.FLUX, write(1).thenMany(Flux.just(1)).concatWith(gate.asMono().thenReturn(2)))
        val job = Mono.deferContextual<Void> { context ->
            rows.contextWrite(context).subscribe { emitted.tryEmitEmpty() }
            emitted.asMono()
        }

        val call = start(caller, register("caller").then(write(0)).then(job))
        awaitCommand("caller: 0")
        gate.tryEmitEmpty()

        assertThat(call).succeedsWithin(Await.PATIENCE)
        assertCommitted(0, 1)
        assertThat(history.filter { it.startsWith("caller") })
            .containsExactly("caller commits", "caller completes", "caller: 0")
    }

    @Test
    fun streamsThatOverlapLeaveTheCallerItsTransaction() = inApplication {
        val firstEnded = Sinks.empty<Void>()
        val first = requiresNew.flux(Flux.just(1).concatWith(gate.asMono().then(Mono.empty())))
        val second = requiresNew.flux(Flux.just(2).concatWith(firstEnded.asMono().then(write(1)).then(Mono.empty())))
        val both = first.concatWith(open(firstEnded).then(Mono.empty())).flatMap { second }.concatMap { open(gate) }

        assertThat(start(Caller.UNDER_A_LOCK, both.then(write(2)))).succeedsWithin(Await.PATIENCE)
        assertCommitted(1, 2)
        assertThat(transactionOf(2)).isEqualTo(1)
    }

    @Test
    fun consumersOwnTransactionMayOutlastTheStream() = inApplication {
        val begun = Sinks.empty<Void>()
        val rows = requiresNew.flux(register("stream").thenMany(Flux.just(1)).concatWith(begun.asMono().thenReturn(2)))
        val consumed = rows.concatWith(open(gate).then(Mono.empty())).filter { it == 1 }
            .flatMap { operator.transactional(open(begun).then(gate.asMono()).then(write(1))) }

        assertThat(start(Caller.UNDER_A_LOCK, consumed.then(register("caller")).then(write(2))))
            .succeedsWithin(Await.PATIENCE)
        assertCommitted(1, 2)
        assertThat(listOf(transactionOf(1), transactionOf(2))).containsExactly(3, 1)
        assertThat(history).containsOnlyOnce("stream commits", "stream: 0", "caller commits", "caller: 0")
    }

    @ParameterizedTest
    @EnumSource(names = ["REQUIRED", "REQUIRES_NEW"])
    fun flowThatLagsBehindItsCommitIsConsumedInTheEnclosingTransaction(enclosing: Demarcation) = inApplication {
        val consuming = Sinks.empty<Void>()
        val rows = requiresNew.flow(
            flow {
                emit(1)
                consuming.asMono().then(register("stream") { gate.tryEmitEmpty() }).awaitSingleOrNull()
                (2..9).forEach { emit(it) }
            },
        )
        val consumed = Sinks.empty<Void>()
        val joins = enclosing == Demarcation.REQUIRED
        val lingering = rows.onCompletion { consumed.asMono().awaitSingleOrNull() }
        val passedOn = if (joins) rows else requiresNew.flow(lingering)
        val consumer = mono {
            passedOn.collect {
                open(consuming).then(gate.asMono()).then(write(it)).awaitSingleOrNull()
                if (it == 9) consumed.tryEmitEmpty()
            }
        }

        assertThat(start(Caller.UNDER_A_LOCK, consumer.then())).succeedsWithin(Await.PATIENCE)
        assertCommitted(1, 2, 3, 4, 5, 6, 7, 8, 9)
        assertThat((1..9).map(::transactionOf)).containsOnly(if (joins) 1 else 2)
    }

    @Test
    fun resourceOfAnotherStoreIsSuspendedForTheConsumersCall() = inApplication {
        val bind = manager.doOnNext {
            it.bindResource("session", "open")
            it.registerSynchronization(object : ReactiveResourceSynchronization<Any, Any>("open", "session", it) {})
        }
        val look = manager.map { it.hasResource("session") }.doOnNext { history += "session $it" }.thenReturn(0)
        val rows = requiresNew.flux(bind.thenMany(Flux.just(1)).concatWith(gate.asMono().then(Mono.empty())))
        val consumed = rows.concatMap { look.then(requiresNew.mono(look)).then(look).then(open(gate)) }

        assertThat(start(Caller.UNDER_A_LOCK, consumed.then(look).then())).succeedsWithin(Await.PATIENCE)
        assertThat(history.filter { it.startsWith("session") })
            .containsExactly("session true", "session false", "session true", "session false")
    }

    private fun inApplication(test: () -> Unit) {
        val primary = BeanDefinitionCustomizer { it.isPrimary = true }
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.key-prefix=${UUID.randomUUID()}:")
            .withUserConfiguration(TransactionFixture.DefaultOrder::class.java)
            .withBean("first", R2dbcTransactionManager::class.java, { R2dbcTransactionManager(database) }, primary)
            .withBean("second", R2dbcTransactionManager::class.java, object : ConnectionFactory by database {})
            .withBean(TransactionKind.SecondRequiresNew::class.java)
            .withBean(TransactionKind.NotSupported::class.java)
            .withBean(CallTreeMethods.WithoutTransaction::class.java)
            .withBean(CallTreeMethods.Required::class.java)
            .withBean(CallTreeMethods.RequiresNew::class.java)
            .run { beans ->
                fun bean(name: String) = beans.getBean("callTreeMethods.$name") as CallTreeMethods
                plain = bean("WithoutTransaction")
                required = bean("Required")
                requiresNew = bean("RequiresNew")
                notSupported = beans.getBean("transactionKind.NotSupported") as CallTreeMethods
                otherManager = beans.getBean("transactionKind.SecondRequiresNew") as CallTreeMethods
                test()
            }
    }

    private fun start(caller: Caller, body: Mono<Void>): CompletableFuture<*> = body.thenReturn(0)
        .let { if (caller == Caller.UNDER_A_LOCK) required.lockedMono("caller", it) else required.mono(it) }
        .let(::observe)

    private fun observe(call: Mono<Int>): CompletableFuture<*> =
        call.contextWrite { it.put(ObservedDatabase.Borrowed::class.java, connections) }.toFuture()

    /** The timeout comes between the work's two writes. Its pause lets a rollback that does not wait go first. */
    private fun consumeUntilTimeout(rows: Flux<Int>, around: (Mono<Int>) -> Mono<Int> = { it }): Mono<Void> {
        val work = open(workBegun).then(streamEnded.asMono()).then(write(1)).then(open(timeout))
            .then(Mono.delay(Duration.ofMillis(150))).then(write(2)).thenReturn(0)
        return rows.flatMap { around(plain.finishingMono("work", work)) }.timeoutTo(Flux.empty()).then()
    }

    private fun assertWorkIsRolledBackIn(transaction: Int) {
        awaitCommand("(0, 2)")
        assertThat(listOf(transactionOf(1), transactionOf(2))).containsOnly(transaction)
        assertCommitted()
    }

    /** The stream takes a lock unless its caller has one. */
    private fun stream(caller: Caller, shape: Shape, body: Flux<Int>): Flux<Int> = when {
        caller == Caller.UNDER_A_LOCK && shape == Shape.FLUX -> requiresNew.flux(body)
        caller == Caller.UNDER_A_LOCK -> requiresNew.flow(body.asFlow()).asFlux()
        shape == Shape.FLUX -> requiresNew.lockedFlux("stream", body)
        else -> requiresNew.lockedFlow("stream", body.asFlow()).asFlux()
    }

    private fun Flux<Int>.timeoutTo(fallback: Flux<Int>) = takeUntilOther(timeout.asMono()).concatWith(fallback)

    private fun write(row: Int) = database.write(0, row)

    private fun open(closed: Sinks.Empty<Void>): Mono<Void> = Mono.fromRunnable { closed.tryEmitEmpty() }

    private fun openWhenAwaited(closed: Sinks.Empty<Void>) {
        Await.until("a subscriber waits") { closed.currentSubscriberCount() > 0 }
        closed.tryEmitEmpty()
    }

    private fun fail(): Mono<Int> = Mono.error(CallTreeRun.PlannedFailure())

    private fun register(name: String, afterEnd: () -> Unit = {}): Mono<Void> = manager.doOnNext {
        it.registerSynchronization(object : TransactionSynchronization {
            override fun beforeCommit(readOnly: Boolean) = record("$name commits")

            override fun beforeCompletion() = record("$name completes")

            override fun afterCompletion(status: Int) = record("$name: $status").doOnSuccess { afterEnd() }
        })
    }.then()

    private fun record(text: String): Mono<Void> = Mono.fromRunnable { history += text }

    private fun awaitCommand(text: String) = Await.until(text) { history.any { text in it } }

    private fun transactionOf(row: Int) = history.single { "(0, $row)" in it }.substringAfterLast(' ').toIntOrNull()

    private fun assertCommitted(vararg rows: Int) {
        Await.until("all connections are back") { connections.open.isEmpty() }
        assertThat(database.rows(0)).`as`("after %s", history).isEqualTo(rows.toSet())
    }

    private companion object {
        @JvmStatic
        fun cancels() = Caller.entries.flatMap { caller ->
            listOf(Shape.FLUX, Shape.FLOW).flatMap { shape -> Stop.entries.map { arrayOf<Any>(caller, shape, it) } }
        }

        @JvmStatic
        fun consumers() = Caller.entries.flatMap { listOf(arrayOf<Any>(it, false), arrayOf<Any>(it, true)) }
    }
}
