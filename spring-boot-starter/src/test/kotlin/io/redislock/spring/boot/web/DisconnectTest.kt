package io.redislock.spring.boot.web

import io.micrometer.core.instrument.MeterRegistry
import io.r2dbc.spi.ConnectionFactories
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.net.Socket
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse
import java.util.Scanner
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.BeforeEach
import org.junit.jupiter.api.RepeatedTest
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.CsvSource
import org.junit.jupiter.params.provider.MethodSource
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.http.server.reactive.HttpHandlerDecoratorFactory
import org.springframework.mock.http.server.reactive.MockServerHttpRequest
import org.springframework.mock.http.server.reactive.MockServerHttpResponse
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import reactor.core.publisher.Flux
import reactor.core.publisher.Hooks
import reactor.netty.ByteBufFlux
import reactor.netty.http.HttpProtocol

/** Clients that leave a WebFlux application, which has set no option, in the middle of a request. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@ExtendWith(OutputCaptureExtension::class)
internal open class DisconnectTest {
    private val connections = ConnectionFactories.get("r2dbc:h2:mem:///${UUID.randomUUID()}")
    private val shop = WebFluxApplication.start(
        {
            AnnotatedBeanDefinitionReader(it).register(AnnotatedWork::class.java, Shop::class.java)
            it.registerBean(R2dbcTransactionManager::class.java, Supplier { R2dbcTransactionManager(connections) })
        },
        "server.shutdown=immediate",
        "server.http2.enabled=true",
    )
    private val port = shop.environment.getRequiredProperty("local.server.port").toInt()
    private val locks = shop.getBean(ReactiveRedisLocks::class.java)
    private val http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()
    private var order = Order()
    private var loggedBefore = 0

    @BeforeEach
    fun newOrder(log: CapturedOutput) {
        order = Order()
        loggedBefore = FlushedLog.read(log).length
    }

    @AfterEach
    fun leavesNoKeyAndLogsNoError(log: CapturedOutput) {
        order.proceed.complete(Unit)
        awaitRelease()
        assertThat(FlushedLog.read(log).drop(loggedBefore)).doesNotContain("ERROR")
    }

    @AfterAll
    fun close() = shop.close()

    @ParameterizedTest
    @CsvSource("pay, UNKNOWN", "void, SUCCESS")
    fun requestIsObservedUntilItsWorkHasEnded(action: String, outcome: String) {
        val meters = shop.getBean(MeterRegistry::class.java).apply { clear() }
        val requests = meters.find("http.server.requests").tags("method", "PUT", "uri", "/$action/{form}/{id}")
        leave("PUT /$action/annotated")
        finish()

        Await.until("the request is observed") { requests.timer() != null }
        assertThat(requests.timer()?.id?.tags?.map { it.value }).contains("200", outcome)
    }

    fun singleResults() = listOf(
        "withLock", "withLocks", "withLockCallable", "usingWhen", "withLockAndAwait", "withLocksAndAwait",
        "annotated", "annotatedKeys", "annotatedSuspending", "otherLocks", "monoUsingWhen",
    )

    @ParameterizedTest
    @MethodSource("singleResults")
    fun clientThatGivesUpAndRetriesIsChargedOnce(form: String) {
        leave("POST /pay/$form")
        val retry = send("/pay/$form")
        order.proceed.complete(Unit)

        assertThat(retry).succeedsWithin(Await.PATIENCE).isEqualTo("receipt")
        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @MethodSource("singleResults")
    fun clientThatLeavesAGetAndAsksAgainIsChargedOnce(form: String) {
        leave("GET /pay/$form")
        val retry = send("/pay/$form")
        order.proceed.complete(Unit)

        assertThat(retry).succeedsWithin(Await.PATIENCE).isEqualTo("receipt")
        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @ValueSource(
        strings = ["GET /pay/permit", "HEAD /pay/withLock", "POST /pay/readLock", "POST /pay/skipIfBusy"],
    )
    fun workKeepsItsKeyAndFinishes(request: String) {
        leave(request)
        assertThat(locks.holds()).hasSize(1)
        finish()

        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @ValueSource(strings = ["POST", "GET"])
    fun singleResultInTheResponseOfALockedHandlerIsChargedOnce(method: String) {
        leave("$method /respond/annotated")
        val retry = send("/respond/annotated")
        order.proceed.complete(Unit)

        assertThat(retry).succeedsWithin(Await.PATIENCE).isEqualTo("receipt")
        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @ValueSource(strings = ["PUT", "PATCH", "DELETE"])
    fun nextCallerWaitsForTheInsertOfAClientThatHasLeft(method: String) {
        leave("$method /book/annotated")
        val next = send("/book/annotated")
        Await.until("the next caller waits") { locks.inUse().waiting().isNotEmpty() }
        order.proceed.complete(Unit)

        assertThat(next).succeedsWithin(Await.PATIENCE).isEqualTo("taken")
        assertThat(order.steps).containsExactly("insert")
    }

    @Test
    fun resetStreamOfHttp2WaitsToo() {
        val client = reactor.netty.http.client.HttpClient.newConnection().protocol(HttpProtocol.H2C)
        val call = client.post().uri("http://127.0.0.1:$port/pay/annotated/${order.id}").response().subscribe()
        await(order.begun)
        call.dispose()
        await(order.disconnected)
        finish()

        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @ValueSource(strings = ["withLock", "withLockAndAwait", "annotatedSuspending", "finishOnCancel", "monoUsingWhen"])
    fun stepsAfterTheWorkStillRun(form: String) {
        leave("POST /checkout/$form")
        finish()

        assertThat(order.steps).containsExactly("charge", "receipt", "statement", "event", "second lock")
    }

    @ParameterizedTest
    @ValueSource(
        strings = [
            "withLock", "withLocks", "withLockCallable", "usingWhen", "withLockAndAwait", "unconfined", "annotated",
            "annotatedSuspending", "inStream",
        ],
    )
    fun runningItemOfAStreamFinishesAndNoOtherStarts(form: String) {
        for (type in listOf("application/json", "application/x-ndjson", "text/event-stream")) {
            order = Order()
            leave("POST /items/$form", "Content-Length: 0\r\nAccept: $type")
            assertThat(locks.query(order.id).block()).isNotNull()
            finish()
            assertThat(order.steps).`as`(type).containsExactly("charge", "receipt")
        }
    }

    @RepeatedTest(50)
    fun itemFinishesIfItsCancelArrivesAfterTheEndOfTheWrite() {
        leave("POST /chatter/withLock")
        finish()
        assertThat(order.steps).startsWith("charge").contains("receipt")
    }

    @Test
    fun transactionAroundTheRunningItemFinishes() {
        leave("POST /items/inTransaction")
        finish()
        assertThat(order.steps).containsExactly("charge", "receipt", "last")
    }

    @Test
    fun itemFinishesAlthoughAnotherEndsTheRequest() {
        leave("POST /parallel/withLock")
        await(order.end)
        finish()
        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @ValueSource(strings = ["brief", "briefAndAwait"])
    @Tag("slow")
    fun itemOfAStreamGetsOneExpiry(form: String, log: CapturedOutput) {
        leave("POST /items/$form")
        awaitRelease()
        assertThat(order.steps).containsExactly("charge")
        Await.until("it is logged") { "within one expiry after its client left" in FlushedLog.read(log) }
    }

    @Test
    fun workUnderTheLockOfAFilterFinishes() {
        leave("POST /pay/filter")
        finish()

        assertThat(order.steps).containsExactly("charge", "receipt")
    }

    @ParameterizedTest
    @ValueSource(
        strings = [
            "GET /pay/readLock", "HEAD /pay/skipIfBusy", "GET /pay/suspendingSkipIfBusy", "GET /pay/filter",
            "GET /events/filter", "GET /events/withLock", "GET /route/withLock", "GET /pay/stop", "POST /pay/unlocked",
            "POST /pay/withLockMany", "POST /pay/withLockAsFlow", "POST /pay/annotatedFlux", "POST /pay/annotatedFlow",
            "POST /pay/annotatedBuffers", "POST /pay/stop", "POST /pay/stopUsingWhen", "POST /pay/stopAndAwait",
            "POST /pay/stopAnnotated", "POST /timeout/withLock", "POST /pay/fluxUsingWhen", "POST /pay/handle",
            "POST /pay/stopMonoUsingWhen", "POST /respond/stop", "GET /respond/skipIfBusy", "GET /quiet/annotated",
            "GET /eventsInEntity/withLock", "GET /items/withLock", "POST /items/stop", "POST /items/stopAndAwait",
            "POST /items/withLockMany",
        ],
    )
    fun otherWorkIsCancelledAtOnce(request: String) {
        leave(request)

        await(order.end)
        awaitRelease()
        assertThat(order.steps).containsExactly("charge")
    }

    @Test
    fun getThatAsksForEventsIsCancelledAtOnce() {
        leave("GET /respond/annotated", "Accept: text/event-stream")

        await(order.end)
        awaitRelease()
        assertThat(order.steps).containsExactly("charge")
    }

    @Test
    fun multipartThatWasReadBeforeTheLockIsNotCutOff() {
        val dropped = CopyOnWriteArrayList<Throwable>()
        val body = "--b\r\nContent-Disposition: form-data; name=file; filename=a\r\n\r\ncontent\r\n--b--\r\n"
        val headers = "Content-Type: multipart/form-data; boundary=b\r\nContent-Length: ${body.length}"
        Hooks.onErrorDropped { dropped.add(it) }
        try {
            open("POST /upload/withLock", "$headers\r\nConnection: close", body).use {
                assertThat(it.getInputStream().reader().readText()).endsWith("stored file")
            }
        } finally {
            Hooks.resetOnErrorDropped()
        }

        assertThat(dropped).isEmpty()
    }

    @Test
    fun waitingCallIsCancelledAtOnce() {
        val holder = checkNotNull(locks.acquire(order.id).block())
        open("POST /pay/annotated").use { Await.until("the call waits") { locks.inUse().waiting().isNotEmpty() } }

        assertThat(order.end).succeedsWithin(Await.PATIENCE).isEqualTo("cancel")
        holder.release().block()
        assertThat(order.steps).isEmpty()
    }

    @Test
    fun otherServersCancelAtOnce() {
        val inMemory = InMemoryLocks()
        val handler = shop.getBean(HttpHandlerDecoratorFactory::class.java)
            .apply { _, _ -> inMemory.withLock("key") { order.pay() }.then() }

        handler.handle(MockServerHttpRequest.post("/").build(), MockServerHttpResponse()).subscribe().dispose()

        assertThat(order.steps).containsExactly("charge")
        assertThat(inMemory.holds()).isEmpty()
    }

    @ParameterizedTest
    @CsvSource(
        "POST /replace/annotated, Content-Length: 4, a_b_",
        "POST /replace/annotated, Content-Length: 9, a_b_",
        "POST /replace/annotated, Transfer-Encoding: chunked, 2\\r_a_\\r_",
        "POST /replace/finishOnCancel, Content-Length: 4, a_b_",
        "GET /replace/finishOnCancel, Content-Length: 4, a_b_",
    )
    fun bodyThatWasCutOffIsAnError(request: String, header: String, body: String) {
        leave(request, header, body.replace("\\r", "\r").replace('_', '\n'))
        finish()

        assertThat(order.steps).startsWith("failed")
    }

    @ParameterizedTest
    @CsvSource("POST, annotated, false", "POST, annotated, true", "GET, finishOnCancel, false")
    fun bodyThatWasHalfReadIsNeverShort(method: String, form: String, chunked: Boolean) {
        val header = if (chunked) "Transfer-Encoding: chunked" else "Content-Length: 40000"
        val body = if (chunked) "2\r\nab\r\n".repeat(100) + "0\r\n\r\n" else "a".repeat(40_000)
        leave("$method /import/$form", header, body)
        finish()

        Await.until("the work has ended") { order.steps.isNotEmpty() }
        assertThat(order.steps[0]).isIn("failed", if (chunked) "200 bytes" else "40000 bytes")
    }

    @Test
    fun bodyOfAResetStreamIsNeverShort() {
        val client = reactor.netty.http.client.HttpClient.newConnection().protocol(HttpProtocol.H2C)
        val call = client.post().uri("http://127.0.0.1:$port/import/annotated/${order.id}")
            .send(ByteBufFlux.fromString(Flux.just("a\n").repeat(9))).response().subscribe()
        await(order.begun)
        call.dispose()
        await(order.disconnected)
        finish()

        assertThat(order.steps[0]).isIn("failed", "20 bytes")
    }

    @ParameterizedTest
    @ValueSource(ints = [4, 9])
    fun bodyThatIsDroppedWithTheResponseIsAnError(declaredLength: Int) {
        open("POST /late/any", "Content-Length: $declaredLength", "a\nb\n").use {
            assertThat(it.getInputStream().bufferedReader().readLine()).contains("200")
            await(order.end)
            order.proceed.complete(Unit)
            awaitRelease()
        }
        finish()

        assertThat(order.steps).containsExactly("failed")
    }

    @RepeatedTest(20)
    fun bodyIsAnErrorForALockThatIsCalledAfterTheResponse() {
        assertThat(send("/detached/any", "a\nb\n")).succeedsWithin(Await.PATIENCE).isEqualTo("accepted")

        finish()

        Await.until("the work has ended") { order.steps.isNotEmpty() }
        assertThat(order.steps).containsExactly("failed")
    }

    @Test
    fun cutOffBodyIsAnErrorForASecondReader() {
        leave("POST /reread/withLock", "Content-Length: 8", "a\nb\n")

        finish()

        assertThat(order.steps).containsExactly("failed", "handled AbortedException")
    }

    @Test
    fun bodyThatFollowsAnInterimResponseIsRead() {
        order.proceed.complete(Unit)

        open("POST /replace/annotated", "Expect: 100-continue\r\nConnection: close\r\nContent-Length: 4").use {
            val response = it.getInputStream().bufferedReader()
            assertThat(response.readLine()).contains("100")
            it.getOutputStream().write("a\nb\n".toByteArray())

            assertThat(response.readText()).endsWith("2 rows")
        }
    }

    @Test
    fun bodyThatWasNeverSentIsStillEmpty() {
        leave("POST /replace/annotated")
        finish()

        assertThat(order.steps).containsExactly("0 rows")
    }

    @Test
    fun requestWithoutLocksLooksAsItDoesWithoutTheStarter() {
        assertThat(send("/describe/unlocked", "text")).succeedsWithin(Await.PATIENCE)
            .isEqualTo("text ann POST 127.0.0.1")
    }

    @Test
    fun handlerGetsTheServersOwnRequest() {
        val headers = "X-Forwarded-For: a\r\nx-forwarded-for: b\r\nConnection: close\r\nContent-Length: 1"

        open("POST /headers/unlocked", headers, "x").use {
            assertThat(it.getInputStream().reader().readText()).endsWith("[a, b] [yes] ReactorServerHttpRequest")
        }
    }

    private fun open(request: String, header: String = "Content-Length: 0", body: String = "") =
        Socket("127.0.0.1", port).apply {
            getOutputStream().write("$request/${order.id} HTTP/1.1\r\nHost: shop\r\n$header\r\n\r\n$body".toByteArray())
        }

    private fun leave(request: String, header: String = "Content-Length: 0", body: String = "") {
        open(request, header, body).use { socket ->
            await(order.begun)
            // Leaving while an item is being written would fail that write.
            if (listOf("/events/", "/items/", "/chatter/").any { it in request }) {
                check(Scanner(socket.getInputStream()).findWithinHorizon("hello", 0) != null)
            }
        }
        await(order.disconnected)
    }

    private fun send(path: String, body: String = ""): CompletableFuture<String> = http.sendAsync(
        HttpRequest.newBuilder(URI("http://127.0.0.1:$port$path/${order.id}"))
            .POST(HttpRequest.BodyPublishers.ofString(body)).build(),
        HttpResponse.BodyHandlers.ofString(),
    ).thenApply { it.body() }

    private fun finish() {
        order.proceed.complete(Unit)
        await(order.end)
        awaitRelease()
    }

    private fun awaitRelease() = Await.until("the key is free") { locks.query(order.id).block() == null }

    private fun await(event: CompletableFuture<*>) {
        assertThat(event).succeedsWithin(Await.PATIENCE)
    }
}
