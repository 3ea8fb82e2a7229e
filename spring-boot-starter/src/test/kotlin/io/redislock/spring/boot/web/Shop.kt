package io.redislock.spring.boot.web

import io.r2dbc.spi.ConnectionFactories
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLocksAndAwait
import io.redislock.spring.boot.Locked
import io.redislock.test.InMemoryLocks
import java.time.Duration
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.springframework.core.io.buffer.DataBuffer
import org.springframework.core.io.buffer.DataBufferUtils.release
import org.springframework.http.ResponseEntity
import org.springframework.http.codec.multipart.Part
import org.springframework.http.server.reactive.AbstractServerHttpRequest
import org.springframework.http.server.reactive.ServerHttpRequest
import org.springframework.http.server.reactive.ServerHttpRequestDecorator
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.web.bind.annotation.ExceptionHandler
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.RequestBody
import org.springframework.web.bind.annotation.RequestMapping
import org.springframework.web.bind.annotation.RequestPart
import org.springframework.web.bind.annotation.RestController
import org.springframework.web.server.ServerWebExchange
import org.springframework.web.server.WebFilter
import org.springframework.web.server.WebFilterChain
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.netty.http.server.HttpServerRequest

/** Locked methods that run the work which they are given. */
internal open class AnnotatedWork {
    @Locked("#id")
    open fun single(id: String, work: Mono<String>): Mono<String> = work

    @Locked(keys = ["#id", "#id + ':other'"])
    open fun keys(id: String, work: Mono<String>): Mono<String> = work

    @Locked("#id")
    open suspend fun suspending(id: String, work: Mono<String>): String = work.awaitSingle()

    @Transactional
    open fun transactional(work: Mono<String>): Mono<String> = work

    @Locked("#id")
    open fun flux(id: String, work: Mono<String>): Flux<String> = work.flux()

    @Locked("#id")
    open fun flow(id: String, work: Mono<String>): Flow<String> = work.asFlow()

    @Locked("#id")
    open fun response(id: String, work: Mono<String>): Mono<ResponseEntity<Mono<String>>> =
        Mono.just(ResponseEntity.ok(work))

    @Locked("#id", stopOnCancel = true)
    open fun stoppingResponse(id: String, work: Mono<String>): Mono<ResponseEntity<Mono<String>>> =
        Mono.just(ResponseEntity.ok(work))

    @Locked("#id", stopOnCancel = true)
    open fun stopping(id: String, work: Mono<String>): Mono<String> = work

    @Locked("#id", skipIfBusy = true)
    open fun skipping(id: String, work: Mono<String>): Mono<String> = work

    @Locked("#id", skipIfBusy = true)
    open suspend fun skippingSuspending(id: String, work: Mono<String>): String? = work.awaitSingle()

    @Locked("#id", skipIfBusy = true)
    open fun skippingResponse(id: String, work: Mono<String>): Mono<ResponseEntity<Mono<String>>> =
        Mono.just(ResponseEntity.ok(work))

    @Locked("#id")
    open fun buffers(id: String, work: Mono<String>): Mono<Pair<String, DataBuffer?>> = work.map { it to null }
}

/** Each path is `/{action}/{form}/{id}`. */
@RestController
internal class Shop(private val locks: ReactiveRedisLocks, private val methods: AnnotatedWork) : WebFilter {
    private val otherLocks = InMemoryLocks()
    private val stopping = locks.defaults().stopOnCancel()
    private val database = ConnectionFactories.get("r2dbc:h2:mem:///shop")

    fun locked(form: String, id: String, work: Mono<String>): Mono<String> = when (form) {
        "withLock" -> locks.withLock(id) { work }
        "withLocks" -> locks.withLocks(listOf(id, "$id:other")) { work }
        "withLockCallable" -> locks.withLockCallable(id) { checkNotNull(work.block()) }
        "usingWhen" -> RedisLock.usingWhen(locks.acquireOrFail(id)) { work }
        "monoUsingWhen" -> Mono.usingWhen(locks.acquire(id), { work }, RedisLock::release)
        "withLockAndAwait" -> mono { locks.withLockAndAwait(id) { work.awaitSingle() } }
        "withLocksAndAwait" -> mono { locks.withLocksAndAwait(listOf(id, "$id:other")) { work.awaitSingle() } }
        "annotated" -> methods.single(id, work)
        "annotatedKeys" -> methods.keys(id, work)
        "annotatedSuspending" -> mono { methods.suspending(id, work) }
        "unconfined" -> mono(Dispatchers.Unconfined) { locks.withLockAndAwait(id) { work.awaitSingle() } }
        "unconfinedAnnotated" -> mono(Dispatchers.Unconfined) { methods.suspending(id, work) }
        "otherLocks" -> otherLocks.withLock(id) { work }
        "finishOnCancel" -> locks.withLock(id, locks.defaults().finishOnCancel()) { work }
        "withLockMany" -> locks.withLockMany(id) { work }.last()
        "fluxUsingWhen" -> Flux.usingWhen(locks.acquire(id), { work }, RedisLock::release).last()
        "handle" -> locks.acquire(id).flatMap { lock -> work.doFinally { lock.release().subscribe() } }
        "withLockAsFlow" -> locks.withLockAsFlow(id) { work.asFlow() }.asFlux().last()
        "annotatedFlux" -> methods.flux(id, work).last()
        "annotatedFlow" -> methods.flow(id, work).asFlux().last()
        "annotatedBuffers" -> methods.buffers(id, work).thenReturn("read")
        "stop" -> locks.withLock(id, stopping) { work }
        "stopUsingWhen" -> RedisLock.usingWhen(locks.acquireOrFail(id, stopping)) { work }
        "stopMonoUsingWhen" -> Mono.usingWhen(locks.acquire(id, stopping), { work }, RedisLock::release)
        "stopAndAwait" -> mono { locks.withLockAndAwait(id, stopping) { work.awaitSingle() } }
        "stopAnnotated" -> methods.stopping(id, work)
        "permit" -> locks.withLock(id, locks.defaults().permits(3)) { work }
        "readLock" -> locks.withLock(id, locks.defaults().readLock()) { work }
        "skipIfBusy" -> methods.skipping(id, work)
        "suspendingSkipIfBusy" -> mono { methods.skippingSuspending(id, work) }
        "brief" -> locks.withLock(id, locks.defaults().expiry(Duration.ofSeconds(1))) { work }
        "briefAndAwait" -> mono {
            locks.withLockAndAwait(id, locks.defaults().expiry(Duration.ofSeconds(1))) { work.awaitSingle() }
        }
        "inStream" -> locks.withLockMany("$id:all") { locked("withLock", id, work) }.last()
        "inTransaction" -> methods.transactional(locked("withLock", id, work).delayUntil { Order.of(id).step("last") })
        "unlocked", "filter" -> work
        else -> error(form)
    }

    @RequestMapping("/pay/{form}/{id}")
    fun pay(@PathVariable("form") form: String, @PathVariable("id") id: String) = locked(form, id, Order.of(id).pay())

    @RequestMapping("/void/{form}/{id}")
    fun payWithoutAnswer(@PathVariable("form") form: String, @PathVariable("id") id: String) = pay(form, id).then()

    @RequestMapping("/respond/{form}/{id}")
    fun payInResponse(
        @PathVariable("form") form: String,
        @PathVariable("id") id: String,
    ): Mono<ResponseEntity<Mono<String>>> = when (form) {
        "stop" -> methods::stoppingResponse
        "skipIfBusy" -> methods::skippingResponse
        else -> methods::response
    }(id, Order.of(id).pay())

    /** As Spring Cloud Gateway runs the filters of a route. */
    @RequestMapping("/route/{form}/{id}")
    fun route(@PathVariable("form") form: String, @PathVariable("id") id: String, exchange: ServerWebExchange) =
        pay(form, id).doFirst {
            exchange.attributes["org.springframework.cloud.gateway.support.ServerWebExchangeUtils.gatewayRoute"] = id
        }

    @RequestMapping("/book/{form}/{id}")
    fun book(@PathVariable("form") form: String, @PathVariable("id") id: String) = locked(form, id, Order.of(id).book())

    @RequestMapping("/checkout/{form}/{id}")
    fun checkout(@PathVariable("form") form: String, @PathVariable("id") id: String): Mono<String> {
        val order = Order.of(id)
        val lastStatement = DatabaseClient.create(database).sql("select 1").then().then(order.step("statement"))
        return TransactionalOperator.create(R2dbcTransactionManager(database))
            .transactional(locked(form, id, order.pay()).then(lastStatement))
            .then(Mono.delay(Duration.ofMillis(1)))
            .then(order.step("event"))
            .then(locked(form, "$id:second", order.step("second lock")))
    }

    @RequestMapping("/timeout/{form}/{id}")
    fun timeout(@PathVariable("form") form: String, @PathVariable("id") id: String): Mono<String> =
        pay(form, id).timeout(Mono.fromFuture(Order.of(id).disconnected), Mono.just("too slow"))

    @RequestMapping("/events/{form}/{id}", produces = ["text/event-stream"])
    fun events(@PathVariable("form") form: String, @PathVariable("id") id: String): Flux<String> =
        Flux.just("hello").concatWith(pay(form, id))

    @RequestMapping("/items/{form}/{id}")
    fun items(@PathVariable("form") form: String, @PathVariable("id") id: String): Flux<List<String>> =
        Flux.just(listOf("hello")).concatWith(pay(form, id).then(Order.of(id).step("next item")).map(::listOf))

    /** The first item ends after the disconnect, which commits the response, and the second after the request. */
    @RequestMapping("/parallel/{form}/{id}")
    fun parallel(@PathVariable("form") form: String, @PathVariable("id") id: String): Flux<String> =
        Flux.merge(locked(form, "$id:first", Mono.fromFuture(Order.of(id).disconnected).thenReturn("")), pay(form, id))

    /** Keeps writing, so that the disconnect can meet a write inside the operator's loop. */
    @RequestMapping("/chatter/{form}/{id}")
    fun chatter(@PathVariable("form") form: String, @PathVariable("id") id: String): Flux<String> =
        Flux.merge(pay(form, id), Flux.interval(Duration.ofNanos(100_000)).onBackpressureDrop().map { "hello\n" })

    @RequestMapping("/quiet/{form}/{id}", produces = ["text/event-stream"])
    fun quietEvents(@PathVariable("form") form: String, @PathVariable("id") id: String): Flux<String> =
        pay(form, id).thenMany(Flux.never())

    @RequestMapping("/eventsInEntity/{form}/{id}", produces = ["text/event-stream"])
    fun eventsInEntity(@PathVariable("form") form: String, @PathVariable("id") id: String) =
        pay(form, id).map { ResponseEntity.ok(Flux.never<String>()) }

    @RequestMapping("/upload/{form}/{id}")
    fun upload(@PathVariable("form") form: String, @PathVariable("id") id: String, @RequestPart("file") file: Part) =
        locked(form, id, Mono.just("stored ${file.name()}"))

    @RequestMapping("/replace/{form}/{id}")
    fun replace(
        @PathVariable("form") form: String,
        @PathVariable("id") id: String,
        @RequestBody(required = false) body: Flux<String>,
    ): Mono<String> {
        val order = Order.of(id)
        val work = order.pause().then(body.count()).flatMap { order.step("$it rows") }
        return locked(form, id, work.doOnError { order.steps.add("failed") })
    }

    @RequestMapping("/import/{form}/{id}")
    fun importSlowly(@PathVariable("form") form: String, @PathVariable("id") id: String, request: ServerHttpRequest) =
        Order.of(id).let { order ->
            val sizes = request.body.map { buffer -> buffer.readableByteCount().also { release(buffer) } }
            val work = sizes.concatMap({ order.pause().thenReturn(it) }, 0).reduce(0, Int::plus)
            locked(form, id, work.flatMap { order.step("$it bytes") }.doOnError { order.steps.add("failed") })
        }

    @RequestMapping("/late/{form}/{id}")
    fun answerBeforeReading(@PathVariable("id") id: String, @RequestBody(required = false) body: Flux<String>) =
        replace("finishOnCancel", id, body).timeout(Mono.fromFuture(Order.of(id).begun), Mono.just("too slow"))

    @RequestMapping("/detached/{form}/{id}")
    fun lockAfterAnswering(@PathVariable("id") id: String, request: ServerHttpRequest) = Mono.deferContextual {
        val order = Order.of(id)
        val read = request.body.count().flatMap { count -> order.step("$count parts") }
            .onErrorResume { _ -> order.step("failed") }
        order.pause().then(locks.withLock(id) { _ -> read }).contextWrite(it).subscribe()
        Mono.just("accepted")
    }

    @RequestMapping("/reread/{form}/{id}")
    fun readAgain(@PathVariable("form") form: String, @PathVariable("id") id: String, request: ServerHttpRequest) =
        request.body.map { release(it) }.next().then(Mono.defer { replace(form, id, request.body.map { "part" }) })

    @RequestMapping("/describe/{form}/{id}")
    fun describe(request: ServerHttpRequest, exchange: ServerWebExchange, @RequestBody body: String): String {
        exchange.attributes["user"] = "ann"
        val native = (request as AbstractServerHttpRequest).getNativeRequest<HttpServerRequest>()
        return "$body ${request.attributes["user"]} ${native.method()} ${request.remoteAddress?.address?.hostAddress}"
    }

    @RequestMapping("/headers/{form}/{id}")
    fun headers(request: ServerHttpRequest): String {
        ServerHttpRequestDecorator.getNativeRequest<HttpServerRequest>(request).requestHeaders().set("Late", "yes")
        val (forwarded, late) = listOf("X-Forwarded-For", "Late").map(request.headers::getValuesAsList)
        return "$forwarded $late ${request.javaClass.simpleName}"
    }

    /** Like many applications, this one logs every error. */
    @ExceptionHandler
    fun onError(failure: Exception, request: ServerHttpRequest): ResponseEntity<String> {
        orderOf(request).steps.add("handled ${failure.javaClass.simpleName}")
        return ResponseEntity.internalServerError().body("sorry")
    }

    override fun filter(exchange: ServerWebExchange, chain: WebFilterChain): Mono<Void> {
        val order = orderOf(exchange.request)
        ServerHttpRequestDecorator.getNativeRequest<HttpServerRequest>(exchange.request).withConnection { connection ->
            // Netty queues its own handling of the close just after it has called this listener.
            val loop = connection.channel().eventLoop()
            connection.onDispose { loop.execute { loop.execute { order.disconnected.complete(Unit) } } }
        }
        val rest = chain.filter(exchange)
        return (if ("/filter/" in exchange.request.path.value()) locks.withLock(order.id) { rest } else rest)
            .doOnSubscribe { order.arrived.complete(Unit) }
            .doFinally { order.end.complete(it.toString()) }
    }

    private fun orderOf(request: ServerHttpRequest) = Order.of(request.path.value().substringAfterLast('/'))
}
