package io.redislock.spring.boot.transactions

import io.r2dbc.pool.ConnectionPool
import io.r2dbc.pool.ConnectionPoolConfiguration
import io.r2dbc.spi.Connection
import io.r2dbc.spi.ConnectionFactories
import io.r2dbc.spi.ConnectionFactory
import io.r2dbc.spi.ConnectionFactoryMetadata
import io.r2dbc.spi.Statement
import io.r2dbc.spi.TransactionDefinition
import io.redislock.testsupport.Await
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.atomic.AtomicInteger
import org.springframework.r2dbc.connection.ConnectionFactoryUtils
import org.springframework.r2dbc.core.DatabaseClient
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** A pooled database with one table, which shows how each connection's transaction has ended. */
internal class ObservedDatabase(url: String, private val table: String, size: Int = MAX_SIZE) :
    ConnectionFactory,
    AutoCloseable {
    private val pool = ConnectionPool(
        ConnectionPoolConfiguration.builder(ConnectionFactories.get(url)).initialSize(0).maxSize(size).build(),
    )
    private val client = DatabaseClient.create(this)

    init {
        client.sql("create table $table (seed bigint, id int)").then()
            .then(client.sql("create index on $table (seed)").then()).block(Await.PATIENCE)
    }

    fun write(seed: Long, row: Int): Mono<Void> = client.sql("insert into $table values ($seed, $row)").then()

    fun replace(seed: Long, row: Int): Mono<Void> = client.sql("update $table set id = $row where seed = $seed").then()

    fun select(seed: Long): Flux<Int> = client.sql("select id from $table where seed = $seed order by id")
        .mapValue(Int::class.javaObjectType).all()

    fun read(seed: Long): Mono<List<Int>> = select(seed).collectList()

    fun rows(seed: Long): Set<Int> = read(seed).block(Await.PATIENCE)!!.toSet()

    /** Subscribe to this only inside a transaction. */
    fun currentConnection(): Mono<ObservedConnection> =
        ConnectionFactoryUtils.getConnection(this).cast(ObservedConnection::class.java)

    override fun create(): Mono<Connection> = Mono.deferContextual { context ->
        val borrowed = context.getOrEmpty<Borrowed>(Borrowed::class.java).orElseGet { Borrowed() }
        pool.create().map { ObservedConnection(it, borrowed) }
    }

    override fun getMetadata(): ConnectionFactoryMetadata = pool.metadata

    override fun close() = pool.dispose()

    /** The connections of the subscriber that has this object in its context. It reports each of their commands. */
    class Borrowed(val report: (String) -> Unit = {}) {
        val open: MutableSet<ObservedConnection> = ConcurrentHashMap.newKeySet()
        val transactions = AtomicInteger()
    }

    enum class End { COMMIT, ROLLBACK }

    /** One loan from the pool, which serves at most one transaction. */
    class ObservedConnection(private val actual: Connection, private val borrowed: Borrowed) : Connection by actual {
        private val endSent = Sinks.empty<Void>()

        /** Is set when the command is sent. */
        @Volatile
        var end: End? = null

        @Volatile
        var afterCommit: () -> Unit = {}

        @Volatile
        var beforeRollbackToSavepoint: Mono<Void> = Mono.empty()

        @Volatile
        var wasClosedInTransaction = false

        @Volatile
        private var transaction = NO_TRANSACTION

        init {
            borrowed.open += this
        }

        fun whenEndSent(): Mono<Void> = endSent.asMono()

        override fun beginTransaction(definition: TransactionDefinition): Mono<Void> = Mono.defer {
            transaction = "transaction ${borrowed.transactions.incrementAndGet()}"
            borrowed.report("BEGIN of $transaction")
            Mono.from(actual.beginTransaction(definition))
        }

        override fun createStatement(sql: String): Statement {
            borrowed.report("$sql in $transaction")
            return actual.createStatement(sql)
        }

        override fun commitTransaction() = send(End.COMMIT, Mono.from(actual.commitTransaction()))
            .doOnSuccess { afterCommit() }

        override fun rollbackTransaction() = send(End.ROLLBACK, Mono.from(actual.rollbackTransaction()))

        override fun rollbackTransactionToSavepoint(name: String): Mono<Void> =
            beforeRollbackToSavepoint.then(Mono.from(actual.rollbackTransactionToSavepoint(name)))

        override fun close() = Mono.from(actual.close()).doOnSuccess { borrowed.open -= this }
            .doOnSubscribe { if (transaction != NO_TRANSACTION) wasClosedInTransaction = true }

        private fun send(kind: End, command: Mono<Void>): Mono<Void> = Mono.defer {
            borrowed.report("$kind of $transaction")
            transaction = NO_TRANSACTION
            end = kind
            endSent.tryEmitEmpty()
            command
        }
    }

    companion object {
        const val MAX_SIZE = 200
        private const val NO_TRANSACTION = "no transaction"
    }
}
