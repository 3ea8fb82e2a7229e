package io.redislock.spring.boot.leader

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.reactor.currentRedisLock
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Leader
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeout
import org.aopalliance.intercept.MethodInterceptor
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.MethodSource
import org.springframework.aop.framework.ProxyFactory
import org.springframework.boot.test.context.FilteredClassLoader
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.ConfigurableApplicationContext
import org.springframework.context.Lifecycle

/** Runs each kind of Kotlin leader with and without proxies. A shape is a kind and a number of proxies. */
@ExtendWith(OutputCaptureExtension::class)
@Tag("versions")
internal class KotlinLeaderTest {
    private val locks = InMemoryLocks()
    private val inMemory = LeaderContexts.withoutLocks().withBean(InMemoryLocks::class.java, Supplier { locks })
    private val terms = CopyOnWriteArrayList<RedisLock?>()
    private val cleaningUp = CompletableDeferred<Unit>()
    private val mayEnd = CompletableDeferred<Unit>()

    @ParameterizedTest
    @MethodSource("shapes")
    fun keyIsKeptUntilFinallyHasEnded(shape: String) = run(inMemory, shape, ::workWithSlowFinally) { context ->
        Await.until("a term begins") { terms.size == 1 }
        assertThat(terms[0]?.key()).isEqualTo("relay")

        context.stop()

        Await.until("finally runs") { cleaningUp.isCompleted }
        assertThat(Await.within(MOMENT) { locks.query("relay").block() == null }).isFalse()
        mayEnd.complete(Unit)
        Await.until("the key is free") { locks.query("relay").block() == null }
    }

    @ParameterizedTest
    @MethodSource("shapes")
    @Tag("slow")
    fun nextTermAfterALossWaitsForFinally(shape: String) = run(inMemory, shape, ::workWithSlowFinally) {
        Await.until("a term begins") { terms.size == 1 }

        locks.lose("relay")

        Await.until("finally runs") { cleaningUp.isCompleted }
        assertThat(Await.within(MOMENT.multipliedBy(3)) { terms.size > 1 }).isFalse()
        mayEnd.complete(Unit)
        Await.until("the next term begins") { terms.size == 2 }
    }

    @ParameterizedTest
    @MethodSource("shapes")
    @Tag("slow")
    fun timeoutInTheWorkIsLoggedAndTheInstanceStandsAgain(shape: String, log: CapturedOutput) {
        val work: suspend () -> Unit = {
            terms += currentRedisLock()
            withTimeout(1) { awaitCancellation() }
        }

        run(inMemory, shape, work) { Await.until("the next term begins") { terms.size >= 2 } }

        assertThat(FlushedLog.read(log)).contains("has failed, and will try again", "TimeoutCancellationException")
    }

    @ParameterizedTest
    @MethodSource("shapes")
    fun runsWithoutATermIfLocksAreDisabled(shape: String) =
        run(inMemory.withPropertyValues("redislock.enabled=false"), shape, ::workWithSlowFinally) { context ->
            Await.until("the work runs") { terms.size == 1 }
            assertThat(terms[0]).isNull()

            context.stop()

            Await.until("finally runs") { cleaningUp.isCompleted }
        }

    @Test
    fun coroutineInAScopeOfItsOwnDoesNotKeepTheKey() {
        val work: suspend () -> Unit = {
            CoroutineScope(currentCoroutineContext() + Job()).launch { workWithSlowFinally() }
            awaitCancellation()
        }
        run(inMemory, "suspend 1", work) { context ->
            Await.until("the coroutine runs") { terms.size == 1 }

            context.stop()

            Await.until("the key is free") { locks.query("relay").block() == null }
        }
    }

    @ParameterizedTest
    @MethodSource("shapes")
    @Tag("slow")
    fun closingWaitsForFinallyAndThenReleases(shape: String) {
        val redis = Contexts.withDefaultDrain(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=${UUID.randomUUID()}", "redislock.close-timeout=1m")
        run(redis, shape, ::workWithSlowFinally) { context ->
            Await.until("a term begins") { terms.size == 1 }
            val lifecycle = context.getBean("reactiveRedisLocks") as Lifecycle

            val closed = CompletableFuture.runAsync(context::close) { Thread(it).start() }

            Await.until("the locks close") { cleaningUp.isCompleted && !lifecycle.isRunning }
            redis.run { observer ->
                val owner = observer.getBean(ReactiveRedisLocks::class.java).query("relay")
                assertThat(Await.within(MOMENT) { closed.isDone || owner.block() == null }).isFalse()
                mayEnd.complete(Unit)
                assertThat(closed).succeedsWithin(Await.PATIENCE)
                assertThat(Await.within(Duration.ofSeconds(10)) { owner.block() == null }).isTrue()
            }
        }
    }

    @Test
    fun suspendingFunctionWithAParameterFailsTheStartup() {
        inMemory.withBean(WithParameter::class.java).run {
            assertThat(it.startupFailure).hasMessageContaining("it has parameters")
        }
    }

    @Test
    fun suspendingFunctionThatReturnsAFlowBehindAProxyFailsTheStartup() {
        inMemory.withBean(Any::class.java, Supplier { createBean("suspendingFlow 1") {} }).run {
            assertThat(it.startupFailure).hasMessageContaining("Remove the modifier suspend")
        }
    }

    @Test
    fun functionThatReturnsNothingRunsUnlessItIsBehindAProxy() {
        run(inMemory, "nothing 0", { terms += currentRedisLock() }) { Await.until("it leads") { terms.size == 1 } }
        inMemory.withBean(Any::class.java, Supplier { createBean("nothing 1") {} }).run {
            assertThat(it.startupFailure).hasMessageContaining("Declare its return type as Unit")
        }
    }

    @ParameterizedTest
    @MethodSource("shapes")
    fun coroutineWithoutTheBridgeToReactorFailsTheStartup(shape: String) {
        inMemory.withClassLoader(FilteredClassLoader("kotlinx.coroutines.reactor"))
            .withBean(Any::class.java, Supplier { createBean(shape) {} })
            .run { assertThat(it.startupFailure).hasMessageContaining("kotlinx-coroutines-reactor") }
    }

    private suspend fun workWithSlowFinally() {
        try {
            terms += currentRedisLock()
            awaitCancellation()
        } finally {
            withContext(NonCancellable) {
                cleaningUp.complete(Unit)
                mayEnd.await()
            }
        }
    }

    private fun run(
        runner: ApplicationContextRunner,
        shape: String,
        work: suspend () -> Unit,
        test: (ConfigurableApplicationContext) -> Unit,
    ) {
        runner.withBean("relay", Any::class.java, Supplier { createBean(shape, work) }).run { context ->
            try {
                test(context.sourceApplicationContext)
            } finally {
                mayEnd.complete(Unit)
            }
        }
    }

    private fun createBean(shape: String, work: suspend () -> Unit): Any {
        val (kind, proxies) = shape.split(" ")
        var bean = when (kind) {
            "suspend" -> Suspending(work)
            "flow" -> Flowing(work)
            "nothing" -> Endless(work)
            else -> SuspendingFlow(work)
        }
        repeat(proxies.toInt()) {
            val factory = ProxyFactory(bean)
            factory.isProxyTargetClass = true
            factory.addAdvice(MethodInterceptor { it.proceed() })
            bean = factory.proxy
        }
        return bean
    }

    open class Suspending(private val work: suspend () -> Unit) {
        @Leader("relay")
        open suspend fun relay() = work()
    }

    open class Flowing(private val work: suspend () -> Unit) {
        @Leader("relay")
        open fun relay(): Flow<String?> = flow {
            emit(null)
            work()
        }
    }

    open class SuspendingFlow(private val work: suspend () -> Unit) {
        @Leader("relay")
        open suspend fun relay(): Flow<String> = flow { work() }
    }

    open class Endless(private val work: suspend () -> Unit) {
        @Leader("relay")
        open suspend fun relay(): Nothing {
            work()
            awaitCancellation()
        }
    }

    class WithParameter {
        @Leader("relay")
        suspend fun relay(deferred: CompletableDeferred<Unit>) = deferred.await()
    }

    companion object {
        private val MOMENT = Duration.ofMillis(100)

        @JvmStatic
        fun shapes() = listOf("suspend 0", "suspend 1", "suspend 2", "flow 0", "flow 1", "suspendingFlow 0")
    }
}
