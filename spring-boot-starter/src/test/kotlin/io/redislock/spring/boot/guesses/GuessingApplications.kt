package io.redislock.spring.boot.guesses

import io.r2dbc.spi.ConnectionFactories
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.internal.time.TimeSource
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockBoot3HealthAutoConfiguration
import io.redislock.spring.boot.RedisLockHealthAutoConfiguration
import io.redislock.testsupport.Await
import org.springframework.boot.SpringBootVersion
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.context.annotation.Bean
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.scheduling.annotation.EnableScheduling
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.util.ClassUtils
import reactor.core.publisher.Mono

/** Starts small applications on the Redis in its argument. The output of each follows a line with `==` and its name. */
internal object GuessingApplications {
    private val netty: Class<*> =
        listOf("org.springframework.boot.reactor.netty", "org.springframework.boot.web.embedded.netty")
            .map { "$it.NettyReactiveWebServerFactory" }
            .first { ClassUtils.isPresent(it, null) }
            .let { Class.forName(it) }

    /** The starter's own beans that inject the locks must not count as a use of them. */
    private val health =
        AutoConfigurations.of(
            if (SpringBootVersion.getVersion().startsWith("3.")) {
                RedisLockBoot3HealthAutoConfiguration::class.java
            } else {
                RedisLockHealthAutoConfiguration::class.java
            },
        )

    private val applications =
        mapOf(
            "nothing" to listOf(),
            "scheduler" to listOf(Scheduling::class.java, Payments::class.java),
            "job" to listOf(Scheduling::class.java, Job::class.java),
            "server" to listOf(netty),
            "server and method" to listOf(netty, Payments::class.java),
            "server and locks" to listOf(netty, LocksUser::class.java),
            "operator" to listOf(Transactions::class.java, LocksUser::class.java),
            "operator in Kotlin" to listOf(Transactions::class.java, LocksUser::class.java, OperatorUser::class.java),
        )

    @JvmStatic
    fun main(args: Array<String>) {
        for ((name, beans) in applications) {
            println("== $name")
            Contexts
                .runner()
                .withPropertyValues("spring.data.redis.url=${args[0]}", "redislock.command-timeout=1m")
                .withConfiguration(health)
                .withUserConfiguration(*beans.toTypedArray())
                .run { context ->
                    val failure = context.startupFailure
                    println(if (failure == null) "started" else "refused: ${failure.message}")
                    if (failure == null) {
                        context.getBeanProvider(TransactionalOperator::class.java).forEach { println(it.javaClass) }
                    }
                }
            TimeSource.SYSTEM
                .applicationCodeExecutor()
                .awaitQueuedLogLines()
                .block(Await.PATIENCE)
        }
    }

    @EnableScheduling
    class Scheduling

    open class Payments {
        @Locked("'payment'")
        open fun pay(): Mono<Void> = Mono.empty()
    }

    open class Job {
        @Scheduled(cron = "0 0 0 29 2 *")
        @Locked("'leap day'")
        open fun run(): Mono<Void> = Mono.empty()
    }

    class Transactions {
        @Bean
        fun operator(): TransactionalOperator =
            TransactionalOperator.create(R2dbcTransactionManager(ConnectionFactories.get("r2dbc:h2:mem:///guesses")))
    }

    class LocksUser(
        val locks: ReactiveRedisLocks,
    )

    class OperatorUser(
        val operator: TransactionalOperator,
    )
}
