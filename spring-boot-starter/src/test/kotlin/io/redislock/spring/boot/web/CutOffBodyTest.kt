package io.redislock.spring.boot.web

import io.r2dbc.spi.ConnectionFactories
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.testsupport.Await
import java.net.Socket
import java.util.UUID
import java.util.function.Supplier
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.CsvSource
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.transaction.annotation.Transactional
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.PutMapping
import org.springframework.web.bind.annotation.RequestBody
import org.springframework.web.bind.annotation.RestController
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** A locked transaction replaces rows with those of a request's body, whose client leaves before that is read. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal open class CutOffBodyTest {
    @RestController
    open class Prices(private val database: DatabaseClient) {
        @PutMapping("/flux/{id}")
        @Locked("#a0")
        @Transactional
        open fun flux(@PathVariable("id") id: String, @RequestBody prices: Flux<String>): Mono<Void> =
            delete(id).then(Order.of(id).pause()).thenMany(prices).concatMap { insert(id, it) }.then()

        @PutMapping("/mono/{id}")
        @Locked("#a0")
        @Transactional
        open fun mono(@PathVariable("id") id: String, @RequestBody prices: Mono<String>): Mono<Void> =
            delete(id).then(Order.of(id).pause()).then(prices).flatMap { insert(id, it) }

        @PutMapping("/suspending/{id}")
        @Locked("#a0")
        @Transactional
        open suspend fun suspending(@PathVariable("id") id: String, @RequestBody prices: Mono<String>) {
            delete(id).then(Order.of(id).pause()).awaitSingle()
            insert(id, prices.awaitSingle()).awaitSingleOrNull()
        }

        /** A flow gets an error only after the elements before it. */
        @PutMapping("/halfRead/{id}")
        @Locked("#a0")
        @Transactional
        open suspend fun halfRead(@PathVariable("id") id: String, @RequestBody prices: Flow<String>) {
            delete(id).awaitSingleOrNull()
            prices.collect { insert(id, it).then(Order.of(id).pause()).awaitSingle() }
        }

        private fun delete(id: String) = database.sql("delete from price where list = '$id'").then()

        private fun insert(id: String, price: String) =
            database.sql("insert into price values ('$id', '$price')").then()
    }

    private val connections = ConnectionFactories.get("r2dbc:h2:mem:///${UUID.randomUUID()};DB_CLOSE_DELAY=-1")
    private val database = DatabaseClient.create(connections)
    private val application = WebFluxApplication.start(
        {
            AnnotatedBeanDefinitionReader(it).register(AnnotatedWork::class.java, Shop::class.java)
            it.registerBean(Prices::class.java, Supplier { Prices(database) })
            it.registerBean(R2dbcTransactionManager::class.java, Supplier { R2dbcTransactionManager(connections) })
        },
        "server.shutdown=immediate",
    )
    private val locks = application.getBean(ReactiveRedisLocks::class.java)

    init {
        database.sql("create table price (list text, amount text)").then().block()
    }

    @AfterAll
    fun close() = application.close()

    @ParameterizedTest
    @CsvSource(
        "flux, 4, false", "flux, 4, true", "flux, 9, false", "flux, 9, true", "mono, 4, false", "mono, 9, true",
        "suspending, 4, false", "suspending, 9, true", "halfRead, 9, false", "halfRead, 9, true",
    )
    fun transactionRollsBack(form: String, declaredLength: Int, reset: Boolean) {
        val order = Order()
        database.sql("insert into price values ('${order.id}', 'old')").then().block()

        Socket("127.0.0.1", application.environment.getRequiredProperty("local.server.port").toInt()).use {
            it.setSoLinger(reset, 0)
            val head = "PUT /$form/${order.id} HTTP/1.1\r\nHost: shop\r\nContent-Length: $declaredLength\r\n\r\n"
            it.getOutputStream().write("${head}1\n2\n".toByteArray())
            assertThat(order.begun).succeedsWithin(Await.PATIENCE)
        }
        assertThat(order.disconnected).succeedsWithin(Await.PATIENCE)
        order.proceed.complete(Unit)
        assertThat(order.end).succeedsWithin(Await.PATIENCE)
        Await.until("the key is free") { locks.query(order.id).block() == null }

        val rows = database.sql("select amount from price where list = '${order.id}'").mapValue(String::class.java)
        assertThat(rows.all().collectList().block()).containsExactly("old")
    }
}
