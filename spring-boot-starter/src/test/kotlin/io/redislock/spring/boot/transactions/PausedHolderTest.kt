package io.redislock.spring.boot.transactions

import io.r2dbc.spi.ConnectionFactories
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.testsupport.Await
import io.redislock.testsupport.PostgresServer
import io.redislock.testsupport.ProcessSignal
import io.redislock.testsupport.RedisServer
import java.nio.file.Path
import java.util.UUID
import java.util.concurrent.LinkedBlockingQueue
import java.util.concurrent.TimeUnit
import kotlin.concurrent.thread
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.condition.EnabledIfSystemProperty
import org.springframework.r2dbc.core.DatabaseClient
import reactor.core.publisher.Flux

/** Stops a holder's JVM until a second instance has taken its locks and written. `-Dpauses=` sets how often. */
@EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
class PausedHolderTest {
    private val redis = RedisServer.shared()

    @Test
    fun onlyCleanUpsCommitAfterAPause() {
        PostgresServer().use { postgres ->
            postgres.start("-F")
            val database = DatabaseClient.create(ConnectionFactories.get(postgres.r2dbcUrl()))
            database.sql(Booking.CREATE_TABLE).then().block(Await.PATIENCE)
            val rounds = List(Integer.getInteger("pauses", 3)) { UUID.randomUUID().toString() }
            val seats = { writer: String -> Booking.seatsOf(database, writer).block(Await.PATIENCE)!! }
            val audits = rounds.flatMap { round -> BookingForm.entries.filter { it.audits }.map { "$round:$it" } }

            Holder(redis.uri(), postgres.r2dbcUrl()).use { holder ->
                Contexts.on(redis).withPropertyValues("redislock.wait-at-most=30s").run { second ->
                    val locks = second.getBean(ReactiveRedisLocks::class.java)
                    val outcomes = rounds.map { round -> holder.pauseDuring(round) { bookAll(locks, database, round) } }
                    Await.within(Await.PATIENCE) { seats("audit").size >= audits.size }

                    assertThat(seats("stale").groupingBy { it.substringAfter(':') }.eachCount())
                        .`as`("commits over the next holder's, in ${rounds.size} pauses").isEmpty()
                    assertThat(seats("audit")).containsExactlyInAnyOrderElementsOf(audits)
                    assertThat(outcomes).containsOnly(BookingForm.entries.map { "$it=${it.outcome}" }.toString())
                }
            }
        }
    }

    private fun bookAll(locks: ReactiveRedisLocks, database: DatabaseClient, round: String) {
        val bookings = BookingForm.entries.map { form ->
            val options = if (form == BookingForm.PERMIT) locks.defaults().permits(1) else locks.defaults()
            locks.withLock("$round:$form", options) { Booking.insert(database, "$round:$form", "next") }
        }
        Flux.merge(Flux.fromIterable(bookings), 8).blockLast(Await.PATIENCE)
    }

    private class Holder(vararg arguments: String) : AutoCloseable {
        private val reports = LinkedBlockingQueue<String>()
        private val process = ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx256m",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            System.getProperty("java.class.path"),
            PausedHolder::class.java.name,
            *arguments,
        ).redirectErrorStream(true).start()

        init {
            thread(isDaemon = true) {
                process.inputReader().forEachLine {
                    println(it)
                    if (it.startsWith(PausedHolder.REPORT)) reports += it.removePrefix(PausedHolder.REPORT)
                }
            }
        }

        /** Returns what the holder's callers were told. */
        fun pauseDuring(round: String, meanwhile: () -> Unit): String? {
            send(round)
            assertThat(nextReport()).isEqualTo("waiting, and ended early: []")
            ProcessSignal.stop(process.pid())
            meanwhile()
            send(PausedHolder.RESUME)
            ProcessSignal.proceed(process.pid())
            return nextReport()
        }

        private fun send(line: String) = process.outputWriter().apply { appendLine(line) }.flush()

        private fun nextReport() = reports.poll(2, TimeUnit.MINUTES)

        override fun close() {
            process.destroyForcibly().waitFor()
        }
    }
}
