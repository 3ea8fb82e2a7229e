package io.redislock.spring.boot.scenarios

import io.lettuce.core.RedisClient
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Leader
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.spring.boot.transactions.ObservedDatabase
import io.redislock.spring.boot.web.Visits
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.function.Supplier
import org.reactivestreams.Publisher
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.context.ConfigurableApplicationContext
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.jdbc.datasource.DataSourceTransactionManager
import org.springframework.jdbc.datasource.DriverManagerDataSource
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.scheduling.annotation.EnableScheduling
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.support.TransactionTemplate
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** A WebFlux application that has set no option, with its database. All scenarios share it. */
internal class ScenarioApplication : AutoCloseable {
    private val name = UUID.randomUUID()
    private val client = RedisClient.create(RedisServer.shared().uri())
    private val dataSource = DriverManagerDataSource("jdbc:h2:mem:$name")
    val database = ObservedDatabase("r2dbc:h2:mem:///$name?options=DB_CLOSE_DELAY=-1", "written")
    val jdbc = JdbcTemplate(dataSource)
    val jdbcTransaction = TransactionTemplate(DataSourceTransactionManager(dataSource))
    private val context = WebFluxApplication.start(
        {
            AnnotatedBeanDefinitionReader(it).register(Methods::class.java, Visits::class.java)
            it.registerBean(R2dbcTransactionManager::class.java, Supplier { R2dbcTransactionManager(database) })
        },
        "server.shutdown=immediate",
    )
    val redis = client.connect().sync()
    val visits: Visits = context.getBean(Visits::class.java)
    val methods: Methods = context.getBean(Methods::class.java)
    val locks: ReactiveRedisLocks = context.getBean(ReactiveRedisLocks::class.java)

    /** Their expiry is short, because a handle that is forgotten or dropped leaves its key to expire. */
    val locksOfHandles: ReactiveRedisLocks =
        ReactiveRedisLocks.builder(client).defaults(locks.defaults().expiry(Duration.ofSeconds(3))).build()

    /** A leader or a scheduled method gets a context of its own, so that it can start and stop alone. */
    fun <T : Any> withSite(key: String, site: T, use: (ConfigurableApplicationContext) -> Unit) {
        val shared = object : ReactiveRedisLocks by locks {
            override fun close() = Mono.empty<Void>()
        }
        val locked = Class.forName("io.redislock.spring.boot.LockedAutoConfiguration")
        ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration::class.java, locked))
            .withPropertyValues("key=$key")
            .withBean(ReactiveRedisLocks::class.java, { shared })
            .withBean(site.javaClass, { site })
            .run { use(it.sourceApplicationContext) }
    }

    override fun close() {
        locksOfHandles.close().block(Await.PATIENCE)
        context.close()
        client.shutdown(Duration.ZERO, Await.PATIENCE)
        database.close()
    }

    open class LeaderSite(private val work: Flux<*>) {
        @Leader("\${key}")
        open fun lead(): Flux<*> = work
    }

    @EnableScheduling
    open class ScheduledSite(private val work: Flux<*>) {
        @Scheduled(initialDelay = 0)
        open fun run(): Flux<*> = work
    }

    open class Methods {
        @Locked("#key")
        open fun mono(key: String, work: Mono<String>): Mono<String> = work

        @Locked("#key")
        open fun flux(key: String, work: Publisher<String>): Flux<String> = Flux.from(work)

        @Locked("#key")
        open suspend fun suspending(key: String, work: suspend () -> String): String = work()

        @Locked("#key")
        @Transactional
        open fun transactionalMono(key: String, work: Mono<String>): Mono<String> = work

        @Locked("#key")
        @Transactional
        open fun transactionalFlux(key: String, work: Publisher<String>): Flux<String> = Flux.from(work)

        @Locked("#key")
        @Transactional
        open suspend fun transactionalSuspending(key: String, work: suspend () -> String): String = work()

        @Transactional
        open fun inTransaction(work: Mono<String>): Mono<String> = work

        @Transactional
        open suspend fun inSuspendingTransaction(work: suspend () -> String): String = work()
    }
}
