package io.redislock.spring.boot.transactions

import io.r2dbc.spi.R2dbcException
import io.redislock.testsupport.Await
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.ConcurrentLinkedQueue
import java.util.concurrent.atomic.AtomicInteger
import org.springframework.context.ApplicationContext
import org.springframework.dao.DataAccessException
import org.springframework.transaction.IllegalTransactionStateException
import org.springframework.transaction.NoTransactionException
import org.springframework.transaction.event.TransactionPhase
import org.springframework.transaction.event.TransactionalEventListener
import org.springframework.transaction.reactive.TransactionSynchronization
import org.springframework.transaction.reactive.TransactionSynchronizationManager
import org.springframework.transaction.reactive.TransactionalEventPublisher
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** One run of a [Program]. It performs the actions that make no call, and records all that the program can observe. */
internal class ProgramRun(
    val program: Program,
    val locking: Locking,
    val beans: ApplicationContext,
    private val databases: List<ObservedDatabase>,
) {
    private val id = program.seed * Locking.entries.size + locking.ordinal
    private val history = ConcurrentLinkedQueue<String>()
    private val elements = AtomicInteger()
    private val handled = ConcurrentHashMap<Int, Sinks.Empty<Void>>()
    private val connections = ObservedDatabase.Borrowed { history += it.replace("($id,", "(").replace("= $id", "") }

    /** Whether the program has met a failure that neither it, a propagation nor the database has asked for. */
    @Volatile
    var hasInternalError = false

    fun runToEnd(): List<String> {
        val call = ProgramInterpreter(this).withReactor(Action.Catch(program.root)).then()
            .contextWrite { it.put(ObservedDatabase.Borrowed::class.java, connections) }
        call.timeout(Await.PATIENCE, record("the call has not ended")).block()
        history += "${connections.open.size} connections are left"
        connections.open.forEach { it.close().block(Await.PATIENCE) }
        return history + databases.map { "committed ${it.rows(id)}" }
    }

    fun perform(action: Action): Mono<Void> = when (action) {
        is Action.Insert -> insert(databases[action.database], action.row)
        is Action.Select -> databases[action.database].read(id).flatMap { record("read $it") }
        is Action.Inspect -> withTransaction { record(describe(it)) }
        is Action.Publish -> withTransaction { TransactionalEventPublisher(beans).publishEvent(Event(action.event)) }
        is Action.Register -> withTransaction { Mono.fromRunnable { it.registerSynchronization(Callback(action)) } }
        is Action.Throw -> Mono.error(CallTreeRun.PlannedFailure())
        else -> error("not a simple action")
    }

    /**
     * PostgreSQL's driver signals an error before it knows that the transaction has failed, which decides whether it
     * tries to release a savepoint. After one more statement it knows, however soon the program goes on.
     */
    private fun insert(database: ObservedDatabase, row: Int): Mono<Void> =
        database.write(id, row).onErrorResume { database.read(id).onErrorComplete().then(Mono.error(it)) }

    fun newElement() = elements.incrementAndGet().also { handled[it] = Sinks.empty() }

    fun whenHandled(element: Int): Mono<Void> = handled.getValue(element).asMono()

    fun markHandled(element: Int) {
        handled.getValue(element).tryEmitEmpty()
    }

    fun record(text: String): Mono<Void> = Mono.fromRunnable { history += text }

    fun recordFailure(failure: Throwable) {
        val expected = failure is CallTreeRun.PlannedFailure || failure is IllegalTransactionStateException ||
            failure is DataAccessException || failure is R2dbcException
        if (!expected) hasInternalError = true
        history += "caught ${if (expected) failure.javaClass.simpleName else failure}"
    }

    private fun withTransaction(action: (TransactionSynchronizationManager) -> Mono<Void>): Mono<Void> =
        TransactionSynchronizationManager.forCurrentTransaction().onErrorComplete(NoTransactionException::class.java)
            .filter { it.isSynchronizationActive }.map(action).defaultIfEmpty(record("no transaction")).flatMap { it }

    /** The name ends with that of the method, which depends on the lock. */
    private fun describe(manager: TransactionSynchronizationManager) =
        "in ${manager.currentTransactionName?.substringBeforeLast('.')}, " +
            "actual ${manager.isActualTransactionActive}, read-only ${manager.isCurrentTransactionReadOnly}"

    private inner class Callback(private val action: Action.Register) : TransactionSynchronization {
        override fun suspend() = called("suspend")

        override fun resume() = called("resume")

        override fun beforeCommit(readOnly: Boolean): Mono<Void> =
            Flux.concat(listOfNotNull(called("beforeCommit $readOnly"), action.beforeCommit?.let(::perform))).then()

        override fun beforeCompletion() = called("beforeCompletion")

        override fun afterCommit() = called("afterCommit")

        override fun afterCompletion(status: Int) = called("afterCompletion $status")

        private fun called(method: String) = record("callback ${action.callback}: $method")
    }

    inner class Event(private val number: Int) {
        fun received(phase: String) {
            history += "event $number: $phase"
        }
    }

    class Listener {
        @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
        fun beforeCommit(event: Event) = event.received("before the commit")

        @TransactionalEventListener(phase = TransactionPhase.AFTER_COMMIT)
        fun afterCommit(event: Event) = event.received("after the commit")

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        fun afterRollback(event: Event) = event.received("after the rollback")
    }
}
