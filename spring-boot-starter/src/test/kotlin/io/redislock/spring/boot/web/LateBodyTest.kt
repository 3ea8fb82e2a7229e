package io.redislock.spring.boot.web

import io.redislock.LockNotAcquiredException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.testsupport.Await
import java.io.OutputStream
import java.io.RandomAccessFile
import java.net.Socket
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse
import java.net.http.HttpResponse.BodyHandlers
import java.nio.file.Path
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatIOException
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.BeforeEach
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.api.io.TempDir
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.test.web.reactive.server.WebTestClient
import org.springframework.web.reactive.function.server.ServerResponse
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** A locked handler on Reactor Netty whose body runs after it has returned. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@ExtendWith(OutputCaptureExtension::class)
internal class LateBodyTest {
    enum class Form(val respond: Reports.(String, Flux<String>) -> Mono<ServerResponse>) {
        PUBLISHER(Reports::publisher),
        INSERTER(Reports::inserter),
        EMPTY(Reports::empty),
        ENTITY({ id, body -> entity(id, body).flatMap { ok(checkNotNull(it.body)) } }),
        SUSPENDING({ id, body -> mono { suspending(id, body) } }),
        KEYS(Reports::keys),
    }

    private val application = start()
    private val port = application.environment.getRequiredProperty("local.server.port").toInt()
    private val locks = application.getBean(ReactiveRedisLocks::class.java)
    private val reports = application.getBean(Reports::class.java)
    private val routes = application.getBean(ReportRoutes::class.java)
    private val http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()
    private val heldOrFree = Flux.defer { Flux.just(if (locks.holds().any { it.key() == id }) "held" else "free") }
    private var id = ""
    private var begun = CompletableFuture<Unit>()
    private var cancelled = CompletableFuture<Unit>()

    @BeforeEach
    fun newKey() {
        id = UUID.randomUUID().toString()
        begun = CompletableFuture()
        cancelled = CompletableFuture()
    }

    @AfterEach
    fun leavesNoLock() = Await.until("no lock is held") { locks.holds().isEmpty() }

    @AfterAll
    fun close() = application.close()

    @ParameterizedTest
    @EnumSource
    fun concurrentRequestsLoseNoUpdate(form: Form, log: CapturedOutput) {
        val before = FlushedLog.read(log).length
        val balance = AtomicInteger()
        val deposit = Mono.fromSupplier(balance::get).delayElement(Duration.ofMillis(1))
            .map { balance.set(it + 1).toString() }
        answer { form.respond(reports, id, deposit.flux()) }

        val statuses = List(200) { send() }.map { it.get().statusCode() }

        assertThat(statuses).containsOnly(200)
        assertThat(balance).hasValue(200)
        assertThat(FlushedLog.read(log).drop(before)).doesNotContain("WARN", "ERROR")
    }

    @ParameterizedTest
    @EnumSource
    fun disconnectFreesTheLock(form: Form) {
        answer { form.respond(reports, id, endless()) }

        Socket("127.0.0.1", port).use {
            it.getOutputStream().write("POST /$id HTTP/1.1\r\nHost: test\r\nContent-Length: 0\r\n\r\n".toByteArray())
            assertThat(begun).succeedsWithin(Await.PATIENCE)
            assertThat(heldOrFree.blockLast()).isEqualTo("held")
        }

        assertThat(cancelled).succeedsWithin(Await.PATIENCE)
        assertThat(locks.withLock(id) { Mono.just("next") }.block()).isEqualTo("next")
    }

    @Test
    fun lossBeforeTheFirstByteIsAServerError() {
        answer { reports.publisher(id, endless()) }
        val response = send()
        assertThat(begun).succeedsWithin(Await.PATIENCE)

        revoke(id)

        assertThat(response.get().statusCode()).isEqualTo(500)
        assertThat(cancelled).isDone()
    }

    @Test
    fun lossCutsAStreamOff() {
        answer { reports.keys(id, Flux.just("first").concatWith(endless())) }
        val body = http.send(request(), BodyHandlers.ofInputStream()).body()

        revoke("$id:other")

        assertThatIOException().isThrownBy { body.readAllBytes() }
    }

    @Test
    fun downloadKeepsWritersOutUntilItsLockIsLost(@TempDir folder: Path) {
        val file = folder.resolve("report")
        RandomAccessFile(file.toFile(), "rw").use { it.setLength(200_000_000) }
        answer { reports.file(id, file).flatMap(ServerResponse.ok()::bodyValue) }
        val body = http.send(request(), BodyHandlers.ofInputStream()).body()

        assertThat(locks.acquire(id, locks.defaults().noWait()).block()).isNull()
        revoke(id)

        Await.until("the response is aborted") { locks.holds().isEmpty() }
        assertThatIOException().isThrownBy { body.transferTo(OutputStream.nullOutputStream()) }
    }

    @Test
    fun suppressionKeepsTheEarlyRelease() {
        answer { reports.early(id, heldOrFree) }

        assertThat(send().get().body()).isEqualTo("free")
    }

    @Test
    fun clientOfAnEmptyResponseFindsTheLockFree() {
        answer { reports.empty(id, Flux.empty()) }

        repeat(50) {
            send().get()
            assertThat(locks.query(id).block()).isNull()
        }
    }

    @Test
    fun requestCanReplaceItsResult() {
        answer { reports.publisher(id, Flux.never()).then(reports.publisher(id, heldOrFree)) }

        assertThat(send().get().body()).isEqualTo("held")
    }

    @Test
    fun requestCanFailAfterItsResult() {
        answer { reports.publisher(id, Flux.never()).then(Mono.error(IllegalStateException("no report"))) }

        assertThat(send().get().statusCode()).isEqualTo(500)
    }

    @Test
    fun bodyCanLockTheKeyAgainAndStillKeepsIt() {
        val again = locks.withLock(id, locks.defaults().noWait()) { Mono.just("again ") }
        answer { reports.publisher(id, Flux.concat(again, again, heldOrFree)) }

        assertThat(send().get().body()).isEqualTo("again again held")
    }

    @Test
    fun parallelCallsInTheBodyExcludeEachOther() {
        val balance = AtomicInteger()
        val deposit = locks.withLock(id) {
            Mono.fromSupplier(balance::get).delayElement(Duration.ofMillis(1)).map { balance.set(it + 1).toString() }
        }
        answer { reports.publisher(id, Flux.range(0, 20).flatMap { deposit }) }

        assertThat(send().get().statusCode()).isEqualTo(200)
        assertThat(balance).hasValue(20)
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun bodyKeepsTheKeyAfterParallelCalls(reentrant: Boolean) {
        val balance = AtomicInteger()
        val options = locks.defaults().let { if (reentrant) it.reentrant() else it }
        val lookUp = locks.withLock(id, options) { Mono.delay(Duration.ofMillis(1)) }
        val deposit = Mono.zip(lookUp, lookUp).map { balance.get() }.delayElement(Duration.ofMillis(10))
            .map { balance.set(it + 1).toString() }
        answer { reports.publisher(id, deposit.flux()) }

        val statuses = List(30) { send() }.map { it.get().statusCode() }

        assertThat(statuses).containsOnly(200)
        assertThat(balance).hasValue(30)
    }

    @Test
    fun callInTheBodyIsBusyWhileAnotherHasItsTurn() {
        val holder = locks.withLock(id) { Mono.never<String>() }
        val second = locks.withLock(id, locks.defaults().noWait()) { Mono.just("ran ") }
            .onErrorReturn(LockNotAcquiredException::class.java, "busy ")
        answer { reports.publisher(id, Flux.concat(Mono.firstWithSignal(holder, second), heldOrFree)) }

        assertThat(send().get().body()).isEqualTo("busy held")
    }

    @Test
    fun callThatNeedsMoreThanTheBodyHoldsIsRefused() {
        val fenced = locks.withLock(id, locks.defaults().fenced()) { Mono.just("ran") }
            .onErrorResume(IllegalStateException::class.java) { Mono.just("${it.message} ") }
        answer { reports.publisher(id, Flux.concat(fenced, heldOrFree)) }

        assertThat(send().get().body()).contains("Add fenced() to the earlier call").endsWith("held")
    }

    @Test
    fun readerCanGoOnToWrite(@TempDir folder: Path) {
        answer { reports.file(id, folder).then(reports.publisher(id, heldOrFree)) }

        assertThat(send().get().body()).isEqualTo("held")
    }

    @Test
    fun enclosingLockEndsWithItsOwnWork() {
        answer { locks.withLock("$id:outer") { reports.keys(id, locks.query("$id:outer").flux()) } }

        assertThat(send().get().body()).isEmpty()
    }

    @Test
    fun clientWithoutAServerGetsTheSameLock() {
        answer { reports.publisher(id, heldOrFree) }

        val result = WebTestClient.bindToApplicationContext(application).build().get().uri("/$id").exchange()

        assertThat(result.returnResult(String::class.java).responseBody.blockLast()).isEqualTo("held")
    }

    @Test
    fun shutdownWaitsForTheBody() {
        val closing = start()
        val rest = CompletableFuture<String>()
        val body = Flux.just("first ").concatWith(Mono.fromFuture(rest))
        val own = closing.getBean(ReactiveRedisLocks::class.java)
        val handlers = closing.getBean(Reports::class.java)
        closing.getBean(ReportRoutes::class.java).answers[id] = { handlers.publisher(id, body) }
        val target = request(closing.environment.getRequiredProperty("local.server.port").toInt())
        val response = http.send(target, BodyHandlers.ofInputStream()).body()

        val drained = own.close().toFuture()

        assertThat(locks.acquire(id, locks.defaults().waitAtMost(Duration.ofMillis(200))).block()).isNull()
        rest.complete("last")
        assertThat(response).hasContent("first last")
        assertThat(drained).succeedsWithin(Await.PATIENCE)
        closing.close()
        assertThat(locks.query(id).block()).isNull()
    }

    private fun start() = WebFluxApplication.start(
        { AnnotatedBeanDefinitionReader(it).register(Reports::class.java, ReportRoutes::class.java) },
        "server.shutdown=immediate",
        "redislock.drain-timeout=20s",
    )

    private fun revoke(key: String) = check(locks.revoke(key).block() == true)

    private fun endless(): Flux<String> =
        Flux.never<String>().doOnRequest { begun.complete(Unit) }.doOnCancel { cancelled.complete(Unit) }

    private fun answer(response: () -> Mono<ServerResponse>) {
        routes.answers[id] = response
    }

    private fun request(to: Int = port) =
        HttpRequest.newBuilder(URI("http://127.0.0.1:$to/$id")).timeout(Await.PATIENCE).build()

    private fun send(): CompletableFuture<HttpResponse<String>> = http.sendAsync(request(), BodyHandlers.ofString())
}

private fun ok(body: Flux<String>) = ServerResponse.ok().body(body, String::class.java)
