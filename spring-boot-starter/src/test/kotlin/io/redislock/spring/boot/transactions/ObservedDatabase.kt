package io.redislock.spring.boot.transactions

import io.r2dbc.pool.ConnectionPool
import io.r2dbc.pool.ConnectionPoolConfiguration
import io.r2dbc.spi.Connection
import io.r2dbc.spi.ConnectionFactories
import io.r2dbc.spi.ConnectionFactory
import io.r2dbc.spi.ConnectionFactoryMetadata
import io.redislock.testsupport.Await
import java.util.concurrent.atomic.AtomicInteger
import org.springframework.r2dbc.connection.ConnectionFactoryUtils
import org.springframework.r2dbc.core.DatabaseClient
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** A pooled database with one table, which shows how each connection's transaction has ended. */
internal class ObservedDatabase(url: String) : ConnectionFactory, AutoCloseable {
    private val pool = ConnectionPool(
        ConnectionPoolConfiguration.builder(ConnectionFactories.get(url)).initialSize(0).maxSize(MAX_SIZE).build(),
    )
    private val client = DatabaseClient.create(this)

    init {
        client.sql("create table written (seed bigint, id int)").then().block(Await.PATIENCE)
    }

    fun write(seed: Long, row: Int): Mono<Void> = client.sql("insert into written values ($seed, $row)").then()

    fun rows(seed: Long): Set<Int> = client.sql("select id from written where seed = $seed")
        .mapValue(Int::class.javaObjectType).all().collectList().block(Await.PATIENCE)!!.toSet()

    /** Subscribe to this only inside a transaction. */
    fun currentConnection(): Mono<ObservedConnection> =
        ConnectionFactoryUtils.getConnection(this).cast(ObservedConnection::class.java)

    override fun create(): Mono<Connection> = Mono.deferContextual { context ->
        val borrowed = context.getOrEmpty<Borrowed>(Borrowed::class.java).orElseGet(::Borrowed)
        pool.create().map { ObservedConnection(it, borrowed) }
    }

    override fun getMetadata(): ConnectionFactoryMetadata = pool.metadata

    override fun close() = pool.dispose()

    /** Counts the open connections of the subscriber that has this object in its context. */
    class Borrowed {
        val count = AtomicInteger()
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

        init {
            borrowed.count.incrementAndGet()
        }

        fun whenEndSent(): Mono<Void> = endSent.asMono()

        override fun commitTransaction() = send(End.COMMIT, Mono.from(actual.commitTransaction()))
            .doOnSuccess { afterCommit() }

        override fun rollbackTransaction() = send(End.ROLLBACK, Mono.from(actual.rollbackTransaction()))

        override fun close() = Mono.from(actual.close()).doOnSuccess { borrowed.count.decrementAndGet() }

        private fun send(kind: End, command: Mono<Void>): Mono<Void> = Mono.defer {
            end = kind
            endSent.tryEmitEmpty()
            command
        }
    }

    companion object {
        const val MAX_SIZE = 200
    }
}
