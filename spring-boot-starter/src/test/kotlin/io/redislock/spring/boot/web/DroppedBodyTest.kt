package io.redislock.spring.boot.web

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.testsupport.Await
import java.net.Socket
import java.net.URI
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.ConcurrentHashMap
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.http.ResponseEntity
import org.springframework.http.server.reactive.ServerHttpResponse
import org.springframework.http.server.reactive.ServerHttpResponseDecorator
import org.springframework.web.bind.annotation.ExceptionHandler
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.RequestMapping
import org.springframework.web.bind.annotation.RestController
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.netty.Connection

/** Locked streams that the server never subscribes to. Spring cancels them itself since 7.1. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal open class DroppedBodyTest {
    @RestController
    class Handlers(private val locks: ReactiveRedisLocks) {
        val cancelled: MutableSet<String> = ConcurrentHashMap.newKeySet()
        val answered = CompletableFuture<Unit>()

        @RequestMapping("/dropped/{id}")
        fun dropped(@PathVariable("id") id: String, response: ServerHttpResponse): Flux<List<Int>> {
            val channel = ServerHttpResponseDecorator.getNativeResponse<Connection>(response).channel()
            val first = Sinks.one<List<Int>>()
            val closeAndEmit = Runnable {
                channel.unsafe().closeForcibly()
                first.tryEmitValue(listOf(1))
                channel.close()
            }
            return locks.withLockMany(id) {
                first.asMono().doOnRequest { channel.eventLoop().execute(closeAndEmit) }.concatWith(Mono.never())
            }.doOnCancel { cancelled += id }
        }

        /** A session that cannot be saved fails the commit in this way. */
        @GetMapping("/uncommitted/{id}")
        fun uncommitted(@PathVariable("id") id: String, response: ServerHttpResponse): Flux<Int> {
            response.beforeCommit { Mono.error(UnsupportedOperationException()) }
            return locks.withLockMany(id) { Flux.just(1).concatWith(Mono.never()) }.doOnCancel { cancelled += id }
        }

        @GetMapping("/shared/{id}")
        fun shared(@PathVariable("id") id: String, response: ServerHttpResponse): Flux<Int> =
            uncommitted(id, response).share()

        @GetMapping("/secondLock/{id}")
        fun secondLock(@PathVariable("id") id: String, response: ServerHttpResponse): Mono<ResponseEntity<Flux<Int>>> =
            locks.withLock("quota:$id") { Mono.just(id) }.map { ResponseEntity.ok(uncommitted(it, response)) }

        @GetMapping("/lockedLater/{id}")
        fun lockedLater(@PathVariable("id") id: String, response: ServerHttpResponse): Flux<Int> {
            response.beforeCommit { Mono.error(UnsupportedOperationException()) }
            val locked = Mono.fromFuture(answered).thenMany(locks.withLockMany(id) { Flux.never<Int>() })
            return Flux.merge(Flux.just(1).hide(), locked).doOnCancel { cancelled += id }
        }

        @ExceptionHandler
        fun withoutBody(failure: UnsupportedOperationException) = ResponseEntity.status(503).build<Void>()

        @GetMapping("/whole/{id}")
        fun whole(@PathVariable("id") id: String): Flux<Int> =
            locks.withLockMany(id) { Flux.just(1, 2) }.doOnCancel { cancelled += id }
    }

    private val application = WebFluxApplication.start(
        { AnnotatedBeanDefinitionReader(it).register(Handlers::class.java) },
        "server.shutdown=immediate",
    )
    private val port = application.environment.getRequiredProperty("local.server.port").toInt()
    private val handlers = application.getBean(Handlers::class.java)
    private val locks = application.getBean(ReactiveRedisLocks::class.java)

    @AfterAll
    fun close() = application.close()

    @ParameterizedTest
    @ValueSource(strings = ["GET", "POST"])
    fun streamIsCancelledAndItsLockReleased(method: String) {
        val id = UUID.randomUUID().toString()
        Socket("127.0.0.1", port).use {
            it.getOutputStream().write("$method /dropped/$id HTTP/1.1\r\nHost: localhost\r\n\r\n".toByteArray())

            Await.until("the stream is cancelled") { id in handlers.cancelled }
        }
        Await.until("the lock is free") { locks.query(id).block(Await.PATIENCE) == null }
    }

    @ParameterizedTest
    @ValueSource(strings = ["uncommitted", "shared", "secondLock", "lockedLater"])
    fun streamWhoseResponseCannotBeCommittedIsCancelled(path: String) {
        val id = UUID.randomUUID().toString()

        Socket("127.0.0.1", port).use {
            it.getOutputStream().write("GET /$path/$id HTTP/1.1\r\nHost: localhost\r\n\r\n".toByteArray())
            assertThat(it.getInputStream().bufferedReader().readLine()).contains("503")
            if (path == "lockedLater") handlers.answered.complete(Unit)

            Await.until("the stream is cancelled") { id in handlers.cancelled }
            Await.until("the lock is free") { locks.query(id).block(Await.PATIENCE) == null }
        }
    }

    @Test
    fun streamThatWasWrittenIsNotCancelled() {
        val id = UUID.randomUUID().toString()

        assertThat(URI("http://127.0.0.1:$port/whole/$id").toURL().readText()).isEqualTo("[1,2]")
        assertThat(handlers.cancelled).doesNotContain(id)
    }
}
