package io.redislock.spring.boot.web

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.internal.work.Reprieve
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withTimeoutOrNull
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.Arguments
import org.junit.jupiter.params.provider.MethodSource
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** Tells the cancel of a job that has a request's context from the cancel of a body that was cut off. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal open class CancelAfterResponseTest {
    private val shop = WebFluxApplication.start(
        { AnnotatedBeanDefinitionReader(it).register(AnnotatedWork::class.java, Visits::class.java) },
        "server.shutdown=immediate",
    )
    private val visits = shop.getBean(Visits::class.java)
    private val methods = shop.getBean(AnnotatedWork::class.java)
    private val locks = shop.getBean(ReactiveRedisLocks::class.java)

    @AfterAll
    fun close() = shop.close()

    fun responses() = listOf("single", "empty", "streamed", "error")
        .flatMap { listOf(Arguments.of(it, true), Arguments.of(it, false)) }

    @ParameterizedTest
    @MethodSource("responses")
    fun timeoutOfAJobCancelsItsWork(response: String, keepAlive: Boolean) {
        val order = Order()
        val timeout = CompletableFuture<Unit>()
        val job = methods.single(order.id, order.pay()).timeout(Mono.fromFuture(timeout), Mono.empty())

        visits.open("POST /$response", keepAlive) { start(job) }.use {
            it.awaitEnd()
            assertThat(order.begun).succeedsWithin(Await.PATIENCE)
            timeout.complete(Unit)
        }

        assertCancelled(order)
    }

    @ParameterizedTest
    @MethodSource("responses")
    fun timeoutOfACoroutineCancelsItsWork(response: String, keepAlive: Boolean) {
        val order = Order()
        val job = mono {
            while (!order.begun.isDone) withTimeoutOrNull(100) { methods.suspending(order.id, order.pay()) }
        }

        visits.open("POST /$response", keepAlive) { start(job) }.use { it.awaitEnd() }

        assertCancelled(order)
    }

    @Test
    fun timeoutOfAJobCancelsItsWorkAfterTheStreamHasFailed() {
        val order = Order()
        val timeout = CompletableFuture<Unit>()
        val job = methods.single(order.id, order.pay()).timeout(Mono.fromFuture(timeout), Mono.empty())

        visits.open("POST /streamed") { start(job).concatWith(Mono.error(IllegalStateException("broken"))) }.use {
            it.awaitEnd()
            assertThat(order.begun).succeedsWithin(Await.PATIENCE)
            timeout.complete(Unit)
        }

        assertCancelled(order)
    }

    @ParameterizedTest
    @ValueSource(strings = ["streamed", "measured"])
    fun itemThatIsBridgedIntoTheBodyFinishes(response: String) = leaveDuring(response) { order ->
        Flux.create { sink ->
            val item = methods.single(order.id, order.pay()).contextWrite(sink.contextView())
            sink.onDispose(item.subscribe { sink.next(it) })
        }
    }

    @ParameterizedTest
    @ValueSource(ints = [1, 2])
    fun itemWhoseCancelArrivesLateFinishesUnderItsEnclosingLocks(levels: Int) = leaveDuring("streamed") { order ->
        val late = Schedulers.fromExecutor { cancel -> Mono.delay(MOMENT).subscribe { cancel.run() } }
        val lastStep = locks.query("${order.id}:$levels").flatMap { order.step("receipt") }
        val item = methods.single(order.id, order.step("charge").then(order.pause()).then(lastStep)).cancelOn(late)
        (1..levels).fold(item.flux()) { inner, level -> locks.withLockMany("${order.id}:$level") { inner } }
    }

    @Test
    fun itemThatGetsItsLockWhileItsCancelIsInTransitDoesNotBegin() {
        val order = Order()
        val rival = checkNotNull(locks.acquire(order.id).block())
        val cancel = CompletableFuture<Runnable>()
        val item = methods.single(order.id, order.pay()).cancelOn(Schedulers.fromExecutor { cancel.complete(it) })
        visits.open("POST /streamed") { locks.withLockMany("${order.id}:all") { item } }.use {
            it.awaitFirstItem()
            Await.until("the item waits") { locks.inUse().waiting().any { call -> call.key() == order.id } }
            it.leave()
        }

        rival.release().block()
        Await.until("the item has its lock") { locks.holds().any { it.key() == order.id } }
        Await.within(MOMENT, order.begun::isDone)
        cancel.join().run()

        Await.until("the key is free") { isFree(order) }
        assertThat(order.steps).isEmpty()
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun jobThatGetsItsLockJustAfterTheDisconnectBeginsAtOnce(startedByItem: Boolean) {
        val order = Order()
        val rival = checkNotNull(locks.acquire(order.id).block())
        val waited = CompletableFuture<Duration>()
        // The lease counts from its attempt, so what is left of it shows how long the work was held back.
        val job = start(locks.withLock(order.id) { Mono.just(waited.complete(FRESH_LEASE - it.remaining())) })
        val body = if (startedByItem) methods.single("${order.id}:item", job.then(order.pay())).flux() else job
        visits.open("POST /streamed") { locks.withLockMany("${order.id}:all") { body.mergeWith(Flux.never()) } }.use {
            it.awaitFirstItem()
            Await.until("the job waits") { locks.inUse().waiting().any { call -> call.key() == order.id } }
            it.leave()
        }
        order.proceed.complete(Unit)
        Await.until("the stream has ended") { locks.holds().none { it.key() == "${order.id}:item" } }

        rival.release().block()

        assertThat(waited).succeedsWithin(Await.PATIENCE).matches { it < Reprieve.CANCEL_IN_TRANSIT }
    }

    private fun leaveDuring(response: String, body: (Order) -> Flux<String>) {
        val order = Order()
        visits.open("POST /$response") { body(order) }.use {
            it.awaitFirstItem()
            assertThat(order.begun).succeedsWithin(Await.PATIENCE)
            it.leave()
        }
        assertThat(Await.within(MOMENT.multipliedBy(3)) { isFree(order) }).isFalse()
        order.proceed.complete(Unit)

        Await.until("the keys are free") { locks.holds().none { order.id in it.key() } }
        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    private fun start(job: Mono<*>): Flux<String> = Flux.deferContextual {
        job.contextWrite(it).subscribe()
        Mono.empty()
    }

    /** A reprieve would last for 30 seconds. */
    private fun assertCancelled(order: Order) {
        assertThat(order.begun).succeedsWithin(Await.PATIENCE)
        assertThat(Await.within(Await.PATIENCE.dividedBy(3)) { isFree(order) }).isTrue()
        order.proceed.complete(Unit)
        assertThat(order.steps).containsExactly("charge")
    }

    private fun isFree(order: Order) = locks.query(order.id).block() == null

    private companion object {
        val MOMENT: Duration = Duration.ofMillis(100)

        /** What is left of a new lease, after the margin for the drift of clocks. */
        val FRESH_LEASE: Duration = Duration.ofMillis(29_698)
    }
}
