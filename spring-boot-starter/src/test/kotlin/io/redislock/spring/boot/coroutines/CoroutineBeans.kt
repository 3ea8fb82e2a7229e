package io.redislock.spring.boot.coroutines

import io.r2dbc.h2.H2ConnectionFactory
import io.redislock.spring.boot.Locked
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.yield
import org.springframework.context.annotation.Bean
import org.springframework.context.annotation.Configuration
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.transaction.annotation.EnableTransactionManagement
import org.springframework.transaction.annotation.Transactional

/** Each shape of a locked Kotlin function, running the work that a test passes in. */
internal open class LockedFunctions {
    @Locked("#key", fenced = true)
    open suspend fun suspending(
        key: String,
        work: suspend () -> Any?,
    ): Any? = work()

    @Locked("#key", fenced = true)
    open fun flowing(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work

    @Locked("#key", fenced = true)
    open suspend fun both(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work.also { yield() }

    @Locked("#key", finishOnCancel = true)
    open fun finishing(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work

    @Locked("#key", skipIfBusy = true)
    open suspend fun countOrSkip(key: String): Int? = 1

    @Locked("#key", skipIfBusy = true)
    open suspend fun runOrSkip(key: String) = yield()
}

/** The same within a transaction. */
@Transactional
internal open class TransactionalFunctions : LockedFunctions() {
    override suspend fun suspending(
        key: String,
        work: suspend () -> Any?,
    ): Any? = work()

    override fun flowing(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work

    override suspend fun both(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work
}

/** The same with two keys, and reentrant. */
internal open class TwoKeyFunctions : TransactionalFunctions() {
    @Locked(keys = ["#key", "#key + ':2'"], fenced = true, reentrant = true)
    override suspend fun suspending(
        key: String,
        work: suspend () -> Any?,
    ): Any? = work()

    @Locked(keys = ["#key", "#key + ':2'"], fenced = true, reentrant = true)
    override fun flowing(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work

    @Locked(keys = ["#key", "#key + ':2'"], fenced = true, reentrant = true)
    override suspend fun both(
        key: String,
        work: Flow<Any?>,
    ): Flow<Any?> = work
}

@Configuration(proxyBeanMethods = false)
@EnableTransactionManagement
internal class CoroutineBeans {
    @Bean
    fun transactionManager() = R2dbcTransactionManager(H2ConnectionFactory.inMemory("coroutines"))

    @Bean
    fun plain() = LockedFunctions()

    @Bean
    fun transactional() = TransactionalFunctions()

    @Bean
    fun twoKeys() = TwoKeyFunctions()
}
