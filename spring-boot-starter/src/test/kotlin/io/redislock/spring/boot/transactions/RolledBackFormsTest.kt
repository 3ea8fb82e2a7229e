package io.redislock.spring.boot.transactions

import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.locked
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.Contexts
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.Documentation
import java.util.UUID
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.jdbc.datasource.DataSourceTransactionManager
import org.springframework.jdbc.datasource.DriverManagerDataSource
import org.springframework.transaction.support.DefaultTransactionStatus
import org.springframework.transaction.support.TransactionTemplate
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

private const val KEY = "account:1"

/** Backs the table in `transactions.md`, row by row. */
class RolledBackFormsTest {
    enum class Form(val rollsBack: Boolean, val run: Service.() -> Unit) {
        BLOCKING_LOCKS(true, { locked { last { loseAndWrite() } } }),
        CALLABLE(true, { locks.withLockCallable(KEY) { last { loseAndWrite() } }.block() }),
        COROUTINE(true, {
            val bank = Bank(locks) { _, _ -> last { loseAndWrite() } }
            runBlocking { bank.deposit(1, 10) }
        }),
        SEPARATE_READ_AND_SAVE(false, {
            locked {
                database.transaction { database.rows() }
                lose()
                last { database.transaction { database.write() } }
            }
        }),
        RETRY_INSIDE_THE_LOCK(false, {
            locked { last { runCatching { loseAndWrite() }.onFailure { database.transaction { database.write() } } } }
        }),
        COROUTINE_IN_A_PIPELINE(false, {
            locks.withLock(KEY) { mono(Dispatchers.IO) { last { loseAndWrite() } } }.block()
        }),
        BOUNDED_ELASTIC(false, {
            val work = Mono.fromCallable { last { loseAndWrite() } }.subscribeOn(Schedulers.boundedElastic())
            locks.withLock(KEY) { work }.block()
        }),
        WORKER(false, { locked { Thread { last { loseAndWrite() } }.apply { start() }.join() } }),
        HANDLE(false, {
            val handle = locks.acquireOrFail(KEY).block()!!
            last { loseAndWrite() }
            handle.release().block()
        }),
        BEFORE_THE_LOCK(true, {
            last {
                database.transaction {
                    database.write()
                    runCatching { locked { lose() } }
                }
            }
        }),
        INSIDE_ANOTHER_MANAGERS(false, {
            last {
                locked {
                    broker.transaction {
                        broker.write()
                        database.transaction { database.write() }
                        lose()
                    }
                }
            }
        }),
        DURING_THE_COMMIT(false, {
            database.duringCommit = { lose() }
            locked { last { database.transaction { database.write() } } }
        }),
    }

    @ParameterizedTest
    @EnumSource
    fun lostLockRollsBackOnlySomeForms(form: Form) {
        val database = Database()
        val broker = Database()
        Contexts.runner().withPropertyValues("redislock.in-memory=true")
            .withBean("database", Database::class.java, { database })
            .withBean("broker", Database::class.java, { broker })
            .run { context ->
                val service = Service(context.getBean(InMemoryLocks::class.java), database, broker)

                val outcome = runCatching { form.run(service) }

                assertThat(service.ended).describedAs("%s", outcome).succeedsWithin(Await.PATIENCE)
                assertThat(database.hasWritten).isTrue()
                assertThat(database.rows()).isEqualTo(if (form.rollsBack) 0 else 1)
                assertThat(broker.rows()).isZero()
            }
    }

    @Test
    fun theManualListsTheseOutcomes() {
        val rows = Documentation.section("JDBC and JPA").lines().filter { it.startsWith("| ") }.drop(1)

        assertThat(rows.map { it.split("|")[2].trim() })
            .isEqualTo(Form.entries.map { if (it.rollsBack) "Rolls back" else "Commits" })
    }

    fun interface Accounts {
        fun deposit(id: Long, amount: Long)
    }

    class Bank(private val locks: ReactiveRedisLocks, private val accounts: Accounts) {
        // snippet: jdbc
        suspend fun deposit(id: Long, amount: Long) {
            locks.withLockAndAwait("account:$id") {
                withContext(Dispatchers.IO) { accounts.deposit(id, amount) } // @Transactional: it reads and writes
            }
        }
        // end
    }

    class Service(val locks: InMemoryLocks, val database: Database, val broker: Database) {
        val ended = CompletableFuture<Unit>()

        fun locked(work: () -> Unit) = BlockingLocks.of(locks).locked(KEY) { work() }

        /** A call can fail before its work has ended. */
        fun last(step: () -> Unit) {
            try {
                step()
            } finally {
                ended.complete(Unit)
            }
        }

        fun lose() {
            locks.lose(KEY)
            Thread.interrupted() // as a JDBC driver on a socket ignores it
        }

        fun loseAndWrite() = database.transaction {
            lose()
            database.write()
        }
    }

    class Database : DataSourceTransactionManager() {
        var duringCommit = {}
        var hasWritten = false
        private val jdbc = JdbcTemplate(DriverManagerDataSource("jdbc:h2:mem:${UUID.randomUUID()};DB_CLOSE_DELAY=-1"))

        init {
            dataSource = jdbc.dataSource
            jdbc.execute("CREATE TABLE entry (id INT)")
        }

        fun transaction(work: () -> Unit) = TransactionTemplate(this).executeWithoutResult { work() }

        fun write() {
            hasWritten = jdbc.update("INSERT INTO entry VALUES (1)") == 1
        }

        fun rows() = jdbc.queryForList("SELECT id FROM entry").size

        override fun doCommit(status: DefaultTransactionStatus) {
            duringCommit()
            super.doCommit(status)
        }
    }
}
