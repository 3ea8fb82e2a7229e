package io.redislock.spring.boot.coroutines

import io.micrometer.observation.ObservationRegistry
import io.redislock.LockOptions
import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.locked
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.MethodSource
import org.springframework.context.annotation.Bean
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** A recursion of reentrant calls, on observed locks, whose operators need the most stack. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal class DeepNestingTest {
    open class Methods {
        @Locked("#key", reentrant = true)
        open fun single(key: String, next: () -> Mono<String>): Mono<String> = next()

        @Locked("#key", reentrant = true)
        open suspend fun suspending(key: String, next: suspend () -> String): String = next()
    }

    class Beans {
        @Bean
        fun methods() = Methods()

        @Bean
        fun observations(): ObservationRegistry =
            ObservationRegistry.create().apply { observationConfig().observationHandler { true } }
    }

    private val context = Contexts.start(RedisServer.shared(), Beans::class.java)
    private val locks = context.getBean(ReactiveRedisLocks::class.java)
    private val methods = context.getBean(Methods::class.java)
    private val reentrant: LockOptions = locks.defaults().reentrant()
    private var key = UUID.randomUUID().toString()

    @AfterEach
    fun leavesNoKey() {
        val used = key
        key = UUID.randomUUID().toString()
        Await.until("the key is free") { locks.query(used).block() == null }
    }

    @AfterAll
    fun close() = context.close()

    fun forms() = listOf("reactor", "callable", "coroutine", "unconfined", "blocking", "annotated", "suspending")

    @ParameterizedTest
    @MethodSource("forms")
    fun nestingWorksUpToTheLimit(form: String) {
        val innermost = Mono.delay(Duration.ofMillis(1)).publishOn(Schedulers.boundedElastic()).thenReturn("done")

        assertThat(nest(form, 1 + LIMIT, innermost).toFuture()).succeedsWithin(Await.PATIENCE).isEqualTo("done")
    }

    @ParameterizedTest
    @MethodSource("forms")
    fun deeperCallFailsAtOnce(form: String) {
        for (calls in listOf(2 * LIMIT, 2 + LIMIT)) {
            assertThat(nest(form, calls, Mono.just("done")).toFuture()).failsWithin(Await.PATIENCE)
                .withThrowableThat().havingCause().isInstanceOf(IllegalStateException::class.java)
                .withMessageContaining("$LIMIT reentrant calls")
        }
    }

    @ParameterizedTest
    @MethodSource("forms")
    fun cancelReachesTheInnermostWork(form: String) {
        val begun = CompletableFuture<Unit>()
        val cancelled = CompletableFuture<Unit>()
        val endless = Mono.never<String>().doOnRequest { begun.complete(Unit) }.doOnCancel { cancelled.complete(Unit) }
        val call = nest(form, 1 + LIMIT, endless).onErrorComplete().subscribe()
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        call.dispose()

        assertThat(cancelled).succeedsWithin(Await.PATIENCE)
    }

    private fun nest(form: String, calls: Int, innermost: Mono<String>): Mono<String> = when {
        calls == 0 -> innermost
        form == "reactor" -> locks.withLock(key, reentrant) { nest(form, calls - 1, innermost) }
        form == "callable" -> locks.withLockCallable(key, reentrant) { nest(form, calls - 1, innermost).block()!! }
        form == "annotated" -> methods.single(key) { nest(form, calls - 1, innermost) }
        form == "blocking" -> Mono.fromCallable { block(calls, innermost) }.onErrorComplete { Thread.interrupted() }
            .subscribeOn(Schedulers.boundedElastic())
        else -> mono(if (form == "coroutine") Dispatchers.Default else Dispatchers.Unconfined) {
            await(form, calls, innermost)
        }
    }

    private fun block(calls: Int, innermost: Mono<String>): String = when (calls) {
        0 -> checkNotNull(innermost.block())
        else -> BlockingLocks.of(locks).locked(key, reentrant) { block(calls - 1, innermost) }
    }

    private suspend fun await(form: String, calls: Int, innermost: Mono<String>): String = when {
        calls == 0 -> innermost.awaitSingle()
        form == "suspending" -> methods.suspending(key) { await(form, calls - 1, innermost) }
        else -> locks.withLockAndAwait(key, reentrant) { await(form, calls - 1, innermost) }
    }

    private companion object {
        const val LIMIT = 100
    }
}
