package io.redislock.spring.boot.transactions

import io.redislock.LockLostException
import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.locked
import io.redislock.reactor.singleFlightAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLocksAndAwait
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.transactions.RolledBackFormsTest.Database
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Dispatchers.IO
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOn
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.jdbc.core.JdbcTemplate

private const val ACCOUNT = "account"

/** A blocking transaction in a coroutine under a lock. */
class CoroutineJdbcTest {
    enum class Form(val run: suspend Service.(work: () -> Unit) -> Unit) {
        BLOCK({ work -> locks.withLockAndAwait(ACCOUNT) { withContext(IO) { work() } } }),
        CALLER_ON_THE_DISPATCHER({ work -> withContext(IO) { locks.withLockAndAwait(ACCOUNT) { work() } } }),
        AFTER_A_SUSPENSION({ work -> locks.withLockAndAwait(ACCOUNT) { yield().also { work() } } }),
        SAME_DISPATCHER_TWICE({ work ->
            withContext(IO) { locks.withLockAndAwait(ACCOUNT) { withContext(IO) { work() } } }
        }),
        CHILD({ work -> locks.withLockAndAwait(ACCOUNT) { launch(IO) { work() } } }),
        FINISHING({ work ->
            locks.withLockAndAwait(ACCOUNT, locks.defaults().finishOnCancel()) { withContext(IO) { work() } }
        }),
        SEVERAL_KEYS({ work -> locks.withLocksAndAwait(listOf(ACCOUNT, "b")) { withContext(IO) { work() } } }),
        AFTER_AN_INNER_LOCK({ work ->
            locks.withLockAndAwait(ACCOUNT) { locks.withLockAndAwait("b") { yield() }.also { work() } }
        }),
        INNER_BLOCKING_LOCK({ work ->
            locks.withLockAndAwait(ACCOUNT) { withContext(IO) { BlockingLocks.of(locks).locked("b") { work() } } }
        }),
        EMITTING_BLOCK({ work ->
            flow {
                locks.withLockAndAwait(ACCOUNT) {
                    emit(Unit)
                    emit(withContext(IO) { work() })
                }
            }.toList()
        }),
        FLOW({ work -> locks.withLockAsFlow(ACCOUNT) { flow { emit(work()) }.flowOn(IO) }.toList() }),
        FLIGHT({ work -> locks.singleFlightAndAwait(ACCOUNT, { null }) { withContext(IO) { work() } } }),
        ANNOTATED({ work -> annotated.suspending(work) }),
        ANNOTATED_FLOW({ work -> annotated.stream(work).toList() }),
        ANNOTATED_SUSPENDING_FLOW({ work -> annotated.suspendingStream(work).toList() }),
    }

    private val database = Database()

    @ParameterizedTest
    @EnumSource
    fun commitsOnlyWhileTheLockIsHeld(form: Form) = withService { service ->
        form.run(service) { database.transaction { database.write() } }
        val ended = CompletableFuture<Result<Unit>>()

        val outcome = runCatching {
            form.run(service) {
                val transaction = runCatching {
                    database.transaction {
                        database.write()
                        service.locks.lose(ACCOUNT)
                    }
                }
                ended.complete(transaction)
            }
        }

        assertThat(ended).succeedsWithin(Await.PATIENCE)
        assertThat(ended.get().exceptionOrNull()).isInstanceOf(LockLostException::class.java)
        assertThat(outcome.exceptionOrNull()).isInstanceOf(LockLostException::class.java)
        assertThat(database.rows()).isEqualTo(1)
    }

    @Test
    fun anotherCoroutineOnTheSameThreadCommits() = withService { service ->
        val other = launch {
            yield()
            database.transaction {
                database.write()
                service.locks.lose(ACCOUNT)
            }
        }

        val outcome = runCatching { service.locks.withLockAndAwait(ACCOUNT) { other.join() } }

        assertThat(outcome.exceptionOrNull()).isInstanceOf(LockLostException::class.java)
        assertThat(database.rows()).isEqualTo(1)
    }

    /** Every tenth call loses its lock after its read, and writes only when the next holder has. */
    @Test
    fun concurrentCallsLoseNoUpdate() = withService { service ->
        val jdbc = JdbcTemplate(checkNotNull(database.dataSource))
        fun balance() = checkNotNull(jdbc.queryForObject("SELECT id FROM entry", Int::class.java))
        jdbc.update("INSERT INTO entry VALUES (0)")
        val turns = AtomicInteger()
        val commits = AtomicInteger()
        val patient = service.locks.defaults().waitAtMost(Duration.ofMinutes(1))
        fun deposit() {
            database.transaction {
                val read = balance()
                if (turns.incrementAndGet() % 10 == 5) {
                    service.locks.lose(ACCOUNT)
                    Await.until("the next holder has written") { balance() > read }
                }
                jdbc.update("UPDATE entry SET id = ?", read + 1)
            }
            commits.incrementAndGet()
        }

        List(200) {
            async(Dispatchers.Default) {
                runCatching { service.locks.withLockAndAwait(ACCOUNT, patient) { withContext(IO) { deposit() } } }
            }
        }.awaitAll()

        assertThat(balance()).isEqualTo(commits.get()).isEqualTo(180)
    }

    private fun withService(test: suspend CoroutineScope.(Service) -> Unit) {
        Contexts.runner().withPropertyValues("redislock.in-memory=true").withBean(Annotated::class.java)
            .withBean("database", Database::class.java, { database })
            .run { context ->
                val locks = context.getBean(InMemoryLocks::class.java)
                runBlocking { test(Service(locks, context.getBean(Annotated::class.java))) }
            }
    }

    class Service(val locks: InMemoryLocks, val annotated: Annotated)

    open class Annotated {
        @Locked("'$ACCOUNT'")
        open suspend fun suspending(work: () -> Unit) = withContext(IO) { work() }

        @Locked("'$ACCOUNT'")
        open fun stream(work: () -> Unit): Flow<Unit> = flow { emit(withContext(IO) { work() }) }

        @Locked("'$ACCOUNT'")
        open suspend fun suspendingStream(work: () -> Unit): Flow<Unit> = flow { emit(work()) }.flowOn(IO)
    }
}
