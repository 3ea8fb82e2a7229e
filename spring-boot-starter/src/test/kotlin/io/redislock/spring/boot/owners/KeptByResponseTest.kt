package io.redislock.spring.boot.owners

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.spring.boot.web.ReportRoutes
import io.redislock.spring.boot.web.Reports
import io.redislock.testsupport.Await
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse.BodyHandlers
import java.nio.file.Path
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import kotlin.io.path.writeText
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.api.io.TempDir
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.CsvSource
import org.junit.jupiter.params.provider.ValueSource
import org.reactivestreams.Publisher
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.core.io.FileSystemResource
import org.springframework.core.io.buffer.DataBuffer
import org.springframework.http.server.reactive.ServerHttpResponseDecorator
import org.springframework.web.reactive.function.server.ServerResponse
import org.springframework.web.reactive.function.server.body
import org.springframework.web.server.ServerWebExchange
import org.springframework.web.server.WebFilter
import org.springframework.web.server.WebFilterChain
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.util.context.ContextView

/** Which locks a response keeps, for whom and for how long. [OwnerProgramsTest] has the turns and the terms. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal open class KeptByResponseTest {
    open class Handlers {
        @Locked("#a0", skipIfBusy = true)
        open fun download(id: String, file: Path): Mono<ServerResponse> =
            ServerResponse.ok().bodyValue(FileSystemResource(file))

        @Locked("#a0", atLeast = "1m")
        open fun limited(id: String, body: Mono<String>): Mono<ServerResponse> = ServerResponse.ok().body(body)

        @Locked("#a0")
        open fun starting(id: String, job: (ContextView) -> Unit, body: Flux<String>): Mono<ServerResponse> =
            Mono.deferContextual { ServerResponse.ok().body(body, String::class.java).doOnNext { _ -> job(it) } }

        @Locked("#a0")
        open fun withBody(id: String, body: (ContextView) -> Publisher<String>): Mono<ServerResponse> =
            Mono.deferContextual { ServerResponse.ok().body(body(it)) }
    }

    class SlowFilter : WebFilter {
        @Volatile
        var afterChain = CompletableFuture.completedFuture(Unit)

        @Volatile
        var writesLate = false

        override fun filter(exchange: ServerWebExchange, chain: WebFilterChain): Mono<Void> {
            if (!writesLate) return chain.filter(exchange).then(Mono.fromFuture(afterChain, true)).then()
            val taken = CompletableFuture<Publisher<out DataBuffer>>()
            val taking = object : ServerHttpResponseDecorator(exchange.response) {
                override fun writeWith(body: Publisher<out DataBuffer>) =
                    Mono.fromRunnable<Void> { taken.complete(body) }
            }
            return chain.filter(exchange.mutate().response(taking).build())
                .then(Mono.fromFuture(taken).flatMap(exchange.response::writeWith))
        }
    }

    private val application = WebFluxApplication.start(
        {
            AnnotatedBeanDefinitionReader(it)
                .register(Reports::class.java, ReportRoutes::class.java, Handlers::class.java, SlowFilter::class.java)
        },
        "server.shutdown=immediate",
    )
    private val locks = application.getBean(ReactiveRedisLocks::class.java)
    private val reports = application.getBean(Reports::class.java)
    private val handlers = application.getBean(Handlers::class.java)
    private val filter = application.getBean(SlowFilter::class.java)

    @AfterEach
    fun leavesNoLock() {
        filter.afterChain.complete(Unit)
        filter.writesLate = false
        Await.until("no lock is held") { locks.holds().isEmpty() }
    }

    @AfterAll
    fun close() = application.close()

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun requestsThatTakeFilesOfAServiceInOppositeOrdersDoNotDeadlock(inEntity: Boolean, @TempDir folder: Path) {
        val keys = List(2) { newKey() }
        val haveFile = List(2) { CompletableFuture<Unit>() }

        val responses = List(2) { index ->
            val both = Mono.fromFuture(haveFile[1 - index]).doOnSubscribe { haveFile[index].complete(Unit) }
            val write = locks.withLock(keys[1 - index]) { Mono.just("written") }
            val file = if (inEntity) reports.fileEntity(keys[index], folder) else reports.file(keys[index], folder)
            send(file.then(both).then(write).flatMap(ServerResponse.ok()::bodyValue))
        }

        assertThat(responses.map { it.get().body() }).containsOnly("written")
    }

    @ParameterizedTest
    @CsvSource(
        "text/event-stream, text/event-stream, 0",
        "text/event-stream, */*, 1",
        "application/octet-stream, */*, 1",
        "application/x-ndjson, application/x-ndjson, 1",
    )
    fun fileOfAServiceIsKeptUnlessEventsWereAskedFor(type: String, accept: String, kept: Int, @TempDir folder: Path) {
        val held = Mono.delay(Duration.ofMillis(200)).map { "held ${locks.holds().size}" }
        val stream = ServerResponse.ok().header("Content-Type", type).body(Flux.just("first").concatWith(held))

        val response = send(reports.file(newKey(), folder).then(stream), accept)

        assertThat(response.get().body()).contains("held $kept")
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun bodyWithTheContextOfItsHandlerIsNoJob(single: Boolean) {
        val key = newKey()
        val call = locks.withLock(key, locks.defaults().noWait()) { Mono.just("in") }

        val response = send(handlers.withBody(key) { call.contextWrite(it).run { if (single) this else flux() } })

        assertThat(response.get().body()).isEqualTo("in")
    }

    @Test
    fun minimumHoldOfAHandlerBarsOthersButNotItsBody() {
        val key = newKey()
        val call = locks.withLock(key, locks.defaults().waitAtMost(Duration.ofSeconds(2))) { Mono.just("in") }

        assertThat(send(handlers.limited(key, call)).get().body()).isEqualTo("in")
        assertThat(locks.acquire(key, locks.defaults().noWait()).block()).isNull()
    }

    @Test
    fun bodyThatAFilterWritesAfterTheChainIsLocked() {
        filter.writesLate = true

        val response = send(reports.publisher(newKey(), Flux.defer { Mono.just("held ${locks.holds().size}") }))

        assertThat(response.get().body()).isEqualTo("held 1")
    }

    @Test
    fun callsInTheBodyRunInOrderAndKeepTheirMinimumHold() {
        val key = newKey()
        val begun = CopyOnWriteArrayList<Int>()
        // Plain flatMap can reorder the results that wait for the response's demand.
        val inOrder = Flux.range(0, 10).flatMapSequential { n ->
            locks.withLock(key) { Mono.just("$n").doFirst { begun.add(n) }.delayElement(Duration.ofMillis(2)) }
        }
        val mail = locks.withLock(key, locks.defaults().noWait().holdAtLeast(Duration.ofMinutes(1))) { Mono.just("m") }
        val body = inOrder.concatWith(mail.onErrorComplete().repeat(2))

        assertThat(send(reports.publisher(key, body)).get().body()).isEqualTo("0123456789m")
        assertThat(begun).containsExactlyElementsOf(0..9)
        assertThat(locks.acquire(key, locks.defaults().noWait()).block()).isNull()
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun jobOfTheHandlerWaitsForTheResponse(asFuture: Boolean) {
        val key = newKey()
        val steps = CopyOnWriteArrayList<String>()
        val bodyBegun = CompletableFuture<Unit>()
        val proceed = CompletableFuture<String>()
        val job = Mono.fromFuture(bodyBegun)
            .then(locks.withLock(key, locks.defaults().fenced()) { Mono.fromSupplier { steps.add("job") } })
        val start: (ContextView) -> Unit = { job.contextWrite(it).run { if (asFuture) toFuture() else subscribe() } }
        val body = Mono.fromFuture(proceed).doOnSubscribe { bodyBegun.complete(Unit) }.doOnNext(steps::add)

        val response = send(handlers.starting(key, start, body.flux()))
        Await.until("the job waits") { locks.inUse().waiting().isNotEmpty() }
        proceed.complete("body")

        assertThat(response.get().body()).isEqualTo("body")
        Await.until("the job has run") { steps.size == 2 }
        assertThat(steps).containsExactly("body", "job")
    }

    @Test
    fun filterThatWorksAfterADownloadDoesNotKeepItsKey(@TempDir folder: Path) {
        val key = newKey()
        val file = folder.resolve("report").apply { writeText("content") }
        filter.afterChain = CompletableFuture()

        assertThat(send(handlers.download(key, file)).get().body()).isEqualTo("content")
        Await.until("the key is free") { locks.holds().isEmpty() }

        assertThat(send(handlers.download(key, file)).get().body()).isEqualTo("content")
    }

    private fun newKey() = UUID.randomUUID().toString()

    private fun send(answer: Mono<ServerResponse>, accept: String = "*/*") = newKey().let { path ->
        application.getBean(ReportRoutes::class.java).answers[path] = { answer }
        val port = application.environment.getRequiredProperty("local.server.port")
        val request = HttpRequest.newBuilder(URI("http://127.0.0.1:$port/$path")).timeout(Await.PATIENCE)
            .header("Accept", accept).build()
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build().sendAsync(request, BodyHandlers.ofString())
    }
}
