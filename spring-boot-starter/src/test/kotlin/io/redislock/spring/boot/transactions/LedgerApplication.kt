package io.redislock.spring.boot.transactions

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicLong
import org.reactivestreams.Publisher
import org.springframework.context.ApplicationContext
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.transaction.TransactionDefinition
import org.springframework.transaction.annotation.Propagation
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.support.DefaultTransactionDefinition
import reactor.core.publisher.Flux

/** Transactional methods and operator beans, with locks in memory, on the database of [GeneratedTests]. */
internal class LedgerApplication(
    private val beans: ApplicationContext,
    val database: ObservedDatabase,
    /** It has a single connection. */
    val secondDatabase: ObservedDatabase,
) {
    private val ledgers = AtomicLong()
    val locks = beans.getBean(ReactiveRedisLocks::class.java)
    val manager = beans.getBean(R2dbcTransactionManager::class.java)
    val required = beans.getBean("required") as CallTreeMethods
    val nested = beans.getBean("nested") as CallTreeMethods
    val requiresNew = beans.getBean("requiresNew") as CallTreeMethods
    val notSupported = beans.getBean("notSupported") as CallTreeMethods
    val secondOperator = beans.getBean("secondOperator") as TransactionalOperator
    val secondSupports = beans.getBean("secondSupports") as TransactionalOperator
    val operator = beans.getBean("operator") as TransactionalOperator
    val nestedOperator = beans.getBean("nestedOperator") as TransactionalOperator
    val unseenOperator = TransactionalOperator.create(manager)

    fun lose(key: String) {
        beans.getBean(InMemoryLocks::class.java).lose(key)
    }

    /** The rows and the connections of one call. */
    inner class Ledger(onCommand: (String) -> Unit = {}) {
        private val connections = ObservedDatabase.Borrowed(onCommand)
        val id = ledgers.incrementAndGet()
        val key = "ledger:$id"

        fun write(row: Int) = database.write(id, row)

        fun replace(row: Int) = database.replace(id, row)

        fun currentConnection() = database.currentConnection()

        fun select() = database.select(id)

        fun start(call: Publisher<*>): CompletableFuture<*> = Flux.from(call).then()
            .contextWrite { it.put(ObservedDatabase.Borrowed::class.java, connections) }.toFuture()

        fun committedRows(): Set<Int> {
            Await.until("all connections of $key are returned") { connections.open.isEmpty() }
            return database.rows(id)
        }
    }

    @Transactional(propagation = Propagation.NOT_SUPPORTED)
    open class NotSupported : CallTreeMethods by CallTreeMethods.WithoutTransaction()

    companion object {
        fun onRedis(redis: RedisServer, test: LedgerApplication.() -> Unit) = run(
            "redislock.in-memory=false",
            "spring.data.redis.url=${redis.uri()}",
            "redislock.wait-at-most=1m",
            "redislock.command-timeout=1m",
            test = test,
        )

        fun run(vararg properties: String, test: LedgerApplication.() -> Unit) = GeneratedTests.withDatabase { url ->
            ObservedDatabase(url, "ledger").use { database ->
                ObservedDatabase(url, "second_ledger", size = 1).use { second ->
                    runner(R2dbcTransactionManager(database), R2dbcTransactionManager(second))
                        .withPropertyValues(*properties)
                        .run { beans -> LedgerApplication(beans, database, second).test() }
                    Unit
                }
            }
        }

        private fun runner(manager: R2dbcTransactionManager, second: R2dbcTransactionManager) = let {
            val savepoint = DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_NESTED)
            val supports = DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_SUPPORTS)
            val operator = TransactionalOperator::class.java
            Contexts.runner().withPropertyValues("redislock.in-memory=true")
                .withUserConfiguration(TransactionFixture.DefaultOrder::class.java)
                .withBean(R2dbcTransactionManager::class.java, { manager })
                .withBean("operator", operator, { TransactionalOperator.create(manager) })
                .withBean("nestedOperator", operator, { TransactionalOperator.create(manager, savepoint) })
                .withBean("secondOperator", operator, { TransactionalOperator.create(second) })
                .withBean("secondSupports", operator, { TransactionalOperator.create(second, supports) })
                .withBean("required", CallTreeMethods.Required::class.java)
                .withBean("requiresNew", CallTreeMethods.RequiresNew::class.java)
                .withBean("notSupported", NotSupported::class.java)
                .withBean("nested", CallTreeMethods.Nested::class.java)
        }
    }
}
