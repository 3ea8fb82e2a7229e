package io.redislock.spring.boot.coroutines

import io.redislock.LockLostException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.time.Duration
import java.util.UUID
import java.util.concurrent.atomic.AtomicInteger
import kotlin.coroutines.ContinuationInterceptor
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineName
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.emitAll
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.onEach
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.joinAll
import kotlinx.coroutines.launch
import kotlinx.coroutines.reactor.ReactorContext
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import org.aopalliance.intercept.MethodInterceptor
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.springframework.aop.framework.Advised
import org.springframework.context.ApplicationContext
import org.springframework.data.redis.core.StringRedisTemplate
import org.springframework.transaction.reactive.TransactionContext
import reactor.util.context.Context

/** A locked coroutine keeps its caller's context, and its lock until it has ended. */
internal class LockedCoroutineWorkTest {
    enum class Form { SUSPENDING, FLOW, BOTH }

    private var key = UUID.randomUUID().toString()
    private var application: ApplicationContext = shared
    private val locks get() = application.getBean(ReactiveRedisLocks::class.java)
    private val redis get() = application.getBean(StringRedisTemplate::class.java)

    @Test
    @Tag("slow")
    @Tag("versions")
    fun fatalErrorReachesTheCaller() =
        inEachForm { bean, form ->
            val outcome = runCatching { bean.call(form) { throw ExceptionInInitializerError() } }

            assertThat(outcome.exceptionOrNull()).isInstanceOf(ExceptionInInitializerError::class.java)
            assertThat(redis.hasKey(key)).isFalse()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun workHasTheCallersContextItsLockAndItsTransaction() =
        inEachForm { bean, form ->
            val result =
                withContext(Dispatchers.IO + CoroutineName("caller") + ReactorContext(Context.of("user", "u"))) {
                    bean.call(form) {
                        val context = currentCoroutineContext()
                        val reactor = checkNotNull(context[ReactorContext]).context
                        assertThat(context[ContinuationInterceptor]).isSameAs(Dispatchers.IO)
                        assertThat(reactor.hasKey("user")).isTrue()
                        assertThat(reactor.hasKey(TransactionContext::class.java))
                            .isEqualTo(bean is TransactionalFunctions)
                        assertThat(RedisLock.current(reactor).get().fencingToken()).isPresent()
                        context[CoroutineName]?.name
                    }
                }

            assertThat(result).isEqualTo("caller")
            assertThat(redis.hasKey(key)).isFalse()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun errorIsThrownAfterTheRelease() =
        inEachForm { bean, form ->
            val outcome = runCatching { bean.call(form) { error("own") } }

            assertThat(outcome.exceptionOrNull()).hasMessage("own")
            assertThat(redis.hasKey(key)).isFalse()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun cancelReleasesAfterFinally() =
        inEachForm { bean, form ->
            val work = SlowCleanUp()
            val call = launch { bean.call(form, work::run) }
            work.begun.await()

            call.cancelAndJoin()

            if (form != Form.BOTH) {
                assertThat(work.heldAtTheEnd.isCompleted).isTrue()
                assertThat(redis.hasKey(key)).isFalse()
            }
            assertThat(work.heldAtTheEnd.await()).isTrue()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun lossIsThrownAfterFinally() =
        inEachForm { bean, form ->
            val work = SlowCleanUp()
            val call = async { runCatching { bean.call(form, work::run) } }
            val lock = work.begun.await()

            redis.delete(key)
            lock.extend(Duration.ofMinutes(1)).subscribe()

            assertThat(call.await().exceptionOrNull()).isInstanceOf(LockLostException::class.java)
            assertThat(work.heldAtTheEnd.isCompleted).isTrue()
        }

    @ParameterizedTest
    @Tag("slow")
    @Tag("versions")
    @EnumSource
    fun closeReleasesAfterFinally(form: Form) =
        inApplication(ownApplication = true) {
            val work = SlowCleanUp()
            val call = async { runCatching { bean("transactional").call(form, work::run) } }
            work.begun.await()

            locks.close().awaitSingleOrNull()

            assertThat(call.await().exceptionOrNull()).isInstanceOf(LockLostException::class.java)
            assertThat(work.heldAtTheEnd.await()).isTrue()
            assertThat(redis.hasKey(key)).isFalse()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun nullIsNeverTakenForTheEnd() =
        inEachForm { bean, form ->
            val elements = flowOf(1, null, 3)
            when (form) {
                Form.SUSPENDING -> assertThat(bean.suspending(key) { null }).isNull()
                Form.FLOW -> assertThat(bean.flowing(key, elements).toList()).containsExactly(1, null, 3)
                Form.BOTH ->
                    assertThat(runCatching { bean.both(key, elements).toList() }.exceptionOrNull())
                        .hasMessageContaining("Remove the modifier suspend")
            }
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun flowIsNotReadAheadButCanFinishOnCancel() =
        inApplication {
            var produced = 0
            val elements = flow { repeat(1000) { emit(++produced) } }

            assertThat(bean("plain").flowing(key, elements).onEach { delay(10) }.first()).isEqualTo(1)
            assertThat(bean("plain").finishing(key, elements).first()).isEqualTo(2)

            assertThat(produced).isEqualTo(1001)
            assertThat(redis.hasKey(key)).isFalse()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun adviceThatIsAddedLastStillRuns() =
        inEachForm(ownApplication = true) { bean, form ->
            val calls = AtomicInteger()
            (bean as Advised).addAdvice(MethodInterceptor { it.proceed().also { calls.incrementAndGet() } })

            assertThat(bean.call(form) { "done" }).isEqualTo("done")
            assertThat(calls).hasValue(1)
        }

    @Test
    @Tag("slow")
    fun workNeverOverlapsWhereverItIsCancelled() =
        inEachForm { bean, form ->
            val inside = AtomicInteger()
            val overlaps = AtomicInteger()
            val work =
                suspend {
                    overlaps.addAndGet(inside.getAndIncrement())
                    withContext(NonCancellable) { delay(2) }
                    inside.decrementAndGet()
                }
            List(40) { caller ->
                launch(if (caller % 2 == 0) Dispatchers.Default else Dispatchers.Unconfined) {
                    withTimeoutOrNull(2L * caller) { bean.call(form, work) }
                }
            }.joinAll()

            assertThat(bean.call(form, work)).isEqualTo(0)
            assertThat(overlaps).hasValue(0)
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun reentrantFunctionJoinsTheLeaseOfItsCaller() =
        inEachForm { bean, form ->
            bean.call(form) {
                val owner = checkNotNull(RedisLock.current().awaitSingleOrNull()).value()
                for (inner in Form.entries) {
                    val joined = bean("twoKeys").call(inner) { RedisLock.current().awaitSingleOrNull()?.value() }
                    assertThat(joined).isEqualTo(owner)
                }
                assertThat(redis.opsForValue().get(key)).isEqualTo(owner)
            }

            assertThat(redis.countExistingKeys(listOf(key, "$key:2"))).isZero()
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun skippedFunctionReturnsNothing() =
        inApplication {
            redis.opsForValue().set(key, "other", Duration.ofMinutes(1))

            assertThat(bean("plain").countOrSkip(key)).isNull()
            bean("plain").runOrSkip(key)
        }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun skippingNeedsANullableResult() {
        Contexts.on(RedisServer.shared()).withBean(NeverNull::class.java).run { context ->
            assertThat(context.startupFailure).hasMessageContainingAll("NeverNull.count", "Return a nullable type")
        }
    }

    private suspend fun LockedFunctions.call(
        form: Form,
        work: suspend () -> Any?,
    ) = when (form) {
        Form.SUSPENDING -> suspending(key, work)
        Form.FLOW -> flow { emitAll(flowing(key, flow { emit(work()) })) }.toList().single()
        Form.BOTH -> both(key, flow { emit(work()) }).toList().single()
    }

    private fun bean(name: String) = application.getBean(name, LockedFunctions::class.java)

    private fun inEachForm(
        ownApplication: Boolean = false,
        test: suspend CoroutineScope.(LockedFunctions, Form) -> Unit,
    ) =
        withApplication(ownApplication) {
            for (name in listOf("plain", "transactional", "twoKeys")) {
                for (form in Form.entries) {
                    key = UUID.randomUUID().toString()
                    runCatching { bounded { test(bean(name), form) } }
                        .onFailure { throw AssertionError("$name, $form", it) }
                }
            }
        }

    private fun inApplication(ownApplication: Boolean = false, test: suspend CoroutineScope.() -> Unit) =
        withApplication(ownApplication) { bounded(test) }

    /** A test that changes the application needs its own. */
    private fun withApplication(own: Boolean, test: () -> Unit) {
        if (!own) return test()
        start().use { context ->
            application = context
            test()
        }
    }

    private fun bounded(test: suspend CoroutineScope.() -> Unit) {
        mono(Dispatchers.IO) { test() }.block(Await.PATIENCE)
    }

    private inner class SlowCleanUp {
        val begun = CompletableDeferred<RedisLock>()
        val heldAtTheEnd = CompletableDeferred<Boolean>()

        suspend fun run() {
            try {
                begun.complete(checkNotNull(RedisLock.current().awaitSingleOrNull()))
                awaitCancellation()
            } finally {
                withContext(NonCancellable) { delay(50) } // time for a premature release to show
                heldAtTheEnd.complete(redis.hasKey(key))
            }
        }
    }

    open class NeverNull {
        @Locked("'key'", skipIfBusy = true)
        open suspend fun count(): Int = 1
    }

    companion object {
        private val shared by lazy { start() }

        private fun start() =
            Contexts.start(
                RedisServer.shared(),
                CoroutineBeans::class.java,
                "redislock.wait-at-most=1m",
                "redislock.close-timeout=30s",
            )

        @JvmStatic
        @AfterAll
        fun close() = shared.close()
    }
}
