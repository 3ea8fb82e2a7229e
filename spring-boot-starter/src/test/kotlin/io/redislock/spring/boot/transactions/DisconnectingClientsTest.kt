package io.redislock.spring.boot.transactions

import io.redislock.LockNotAcquiredException
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.advice.NeighborBeans
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.isActive
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.withContext
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.context.annotation.Configuration
import org.springframework.context.support.GenericApplicationContext
import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.security.access.prepost.PreAuthorize
import org.springframework.security.config.annotation.method.configuration.EnableReactiveMethodSecurity
import org.springframework.transaction.annotation.Transactional
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.RestController
import reactor.core.publisher.Mono
import reactor.util.retry.Retry

/** Plain, secured and retried, and non-cancellable methods share one counter while their clients disconnect. */
internal class DisconnectingClientsTest : DisconnectingClients("/plain", "/retried", "/transfer") {
    override fun register(beans: GenericApplicationContext, database: DatabaseClient) {
        beans.registerBean(Counter::class.java, database)
        AnnotatedBeanDefinitionReader(beans).register(Security::class.java, Routes::class.java)
    }

    @Configuration(proxyBeanMethods = false)
    @EnableReactiveMethodSecurity
    class Security

    @RestController
    class Routes(private val counter: Counter) {
        @GetMapping("/plain")
        fun plain() = counter.increment()

        @GetMapping("/retried")
        fun retried(): Mono<Void> = counter
            .incrementSecured()
            .retryWhen(Retry.indefinitely().filter { it is LockNotAcquiredException })
            .contextWrite(NeighborBeans.signedIn())

        @GetMapping("/transfer")
        suspend fun transfer() = counter.transfer()
    }

    @Transactional
    open class Counter(private val database: DatabaseClient) {
        /** The database increments `writes` atomically; only the lock protects `total`. */
        @Locked("'counter'")
        open fun increment(): Mono<Void> =
            database.sql("select total from counter").mapValue(Int::class.javaObjectType).one().flatMap { total ->
                database.sql("update counter set total = :total, writes = writes + 1").bind("total", total + 1).then()
            }

        @PreAuthorize("hasAuthority('pay')")
        @Locked("'counter'", waitAtMost = "10ms")
        open fun incrementSecured(): Mono<Void> = increment()

        @Locked("'counter'")
        open suspend fun transfer() {
            val caller = currentCoroutineContext()
            withContext(NonCancellable) {
                database.sql("update counter set debits = debits + 1").then().awaitSingleOrNull()
                increment().awaitSingleOrNull()
                delay(5)
                if (!caller.isActive) {
                    delay(80) // longer than the margin before a rollback
                }
                database.sql("update counter set credits = credits + 1").then().awaitSingleOrNull()
            }
        }
    }
}
