package io.redislock.spring.boot.transactions

import io.r2dbc.pool.ConnectionPool
import io.r2dbc.pool.ConnectionPoolConfiguration
import io.r2dbc.spi.ConnectionFactories
import io.r2dbc.spi.ConnectionFactory
import io.redislock.spring.boot.Contexts
import io.redislock.testsupport.Await
import java.util.concurrent.CountDownLatch
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.transaction.reactive.TransactionalOperator
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.core.scheduler.Schedulers

/**
 * The process that [PausedHolderTest] stops. For each line of its input, it starts every form, and reports when all are
 * in their pause. The next line ends that pause, as a reply that has arrived while the process was stopped would.
 */
internal object PausedHolder {
    const val REPORT = "holder: "
    const val RESUME = "resume"

    /** The arguments are the addresses of Redis and of the database. */
    @JvmStatic
    fun main(arguments: Array<String>) {
        val pool = ConnectionPool(
            ConnectionPoolConfiguration.builder(ConnectionFactories.get(arguments[1])).maxSize(80).build(),
        )
        bookingApplication(pool).withPropertyValues("spring.data.redis.url=${arguments[0]}", "redislock.expiry=2s")
            .run { context ->
                generateSequence(::readlnOrNull).forEach { round ->
                    bookAll(context.getBean(BookingService::class.java), DatabaseClient.create(pool), round)
                }
            }
        pool.dispose()
    }

    private fun bookAll(service: BookingService, database: DatabaseClient, round: String) {
        val waiting = CountDownLatch(BookingForm.entries.size)
        val resumed = Sinks.empty<Void>()
        val pause = resumed.asMono().doOnSubscribe { waiting.countDown() }.publishOn(Schedulers.parallel())
        // One after another, so that a cold JVM keeps renewing the leases that it has.
        val outcomes = BookingForm.entries.map { form ->
            val before = waiting.count
            form.outcomeOf(Booking(service, database, "$round:$form", pause)).map { "$form=$it" }.toFuture()
                .also { Await.until("$form is in its pause") { waiting.count < before } }
        }
        println(REPORT + "waiting, and ended early: " + outcomes.filter { it.isDone }.map { it.get() })
        check(readln() == RESUME)
        resumed.tryEmitEmpty()
        println(REPORT + Flux.concat(outcomes.map { Mono.fromFuture(it) }).collectList().block(Await.PATIENCE))
    }
}

internal fun bookingApplication(database: ConnectionFactory): ApplicationContextRunner {
    val transactions = R2dbcTransactionManager(database)
    return Contexts.runner().withUserConfiguration(TransactionFixture.DefaultOrder::class.java)
        .withPropertyValues("redislock.command-timeout=1m", "redislock.wait-at-most=1m")
        .withBean(R2dbcTransactionManager::class.java, { transactions })
        .withBean(TransactionalOperator::class.java, { TransactionalOperator.create(transactions) })
        .withBean(BookingService::class.java)
}
