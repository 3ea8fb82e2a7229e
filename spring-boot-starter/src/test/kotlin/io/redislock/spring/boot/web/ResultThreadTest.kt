package io.redislock.spring.boot.web

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.testsupport.Await
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse
import java.util.UUID
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.RestController
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** The thread on which a handler on Reactor Netty gets the result of its lock. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal class ResultThreadTest {
    @RestController
    class Handlers(private val locks: ReactiveRedisLocks, methods: AnnotatedWork) {
        private val shop = Shop(locks, methods)

        @GetMapping("/thread/{form}")
        fun thread(@PathVariable("form") form: String): Mono<String> {
            val loop = Thread.currentThread()
            return shop.locked(form, UUID.randomUUID().toString(), Mono.just("done"))
                .map { if (Thread.currentThread() == loop) "own loop" else Thread.currentThread().name }
        }

        @GetMapping("/block")
        fun block(): Mono<String> = locks.withLockCallable(UUID.randomUUID().toString()) { "done" }
            .mapNotNull { Mono.just(it).hide().block() }

        @GetMapping("/elastic/{form}")
        fun elastic(@PathVariable("form") form: String): Mono<String> =
            shop.locked(form, UUID.randomUUID().toString(), Mono.just("done"))
                .map { checkNotNull(locks.withLock(UUID.randomUUID().toString()) { _ -> Mono.just(it) }.block()) }
                .subscribeOn(Schedulers.boundedElastic())

        @GetMapping("/wait/{how}")
        fun waitOnTheLoop(@PathVariable("how") how: String): Mono<String> = Mono.deferContextual { request ->
            val result = locks.withLock(UUID.randomUUID().toString()) { Mono.just("done") }
                .contextWrite(request).toFuture()
            while (how == "spinning" && !result.isDone) Thread.onSpinWait()
            Mono.justOrEmpty(result.get())
        }
    }

    private val application = WebFluxApplication.start(
        { AnnotatedBeanDefinitionReader(it).register(AnnotatedWork::class.java, Handlers::class.java) },
        "server.shutdown=immediate",
    )
    private val port = application.environment.getRequiredProperty("local.server.port")
    private val http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()

    @AfterAll
    fun close() = application.close()

    /** A loop that is loading classes, or has no processor, can miss a result. */
    @ParameterizedTest
    @ValueSource(
        strings = [
            "withLock", "withLocks", "usingWhen", "monoUsingWhen", "withLockMany", "annotated", "annotatedFlux",
            "unconfined", "unconfinedAnnotated",
        ],
    )
    fun resultReturnsToTheLoopOfItsRequest(form: String) =
        Await.until("most results return") { List(10) { get("/thread/$form") }.count("own loop"::equals) >= 8 }

    @ParameterizedTest
    @ValueSource(strings = ["parked", "spinning"])
    fun handlerThatWaitsOnItsLoopGetsTheResult(how: String) {
        assertThat(get("/wait/$how")).isEqualTo("done")
    }

    @Test
    fun stepAfterBlockingWorkMayBlock() {
        assertThat(List(20) { get("/block") }).containsOnly("done")
    }

    @ParameterizedTest
    @ValueSource(strings = ["withLock", "withLocks", "usingWhen", "monoUsingWhen", "annotated", "unconfined"])
    fun handlerOnAThreadThatMayBlockCanBlockAfterItsLock(form: String) {
        assertThat(List(20) { get("/elastic/$form") }).containsOnly("done")
    }

    private fun get(path: String): String {
        val request = HttpRequest.newBuilder(URI("http://127.0.0.1:$port$path")).timeout(Await.PATIENCE).build()
        return http.send(request, HttpResponse.BodyHandlers.ofString()).body()
    }
}
