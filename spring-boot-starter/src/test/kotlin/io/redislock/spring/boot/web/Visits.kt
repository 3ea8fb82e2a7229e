package io.redislock.spring.boot.web

import io.redislock.testsupport.Await
import java.net.Socket
import java.util.Scanner
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.ConcurrentHashMap
import org.springframework.core.env.Environment
import org.springframework.http.HttpStatus
import org.springframework.http.server.reactive.ServerHttpRequestDecorator
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.RequestMapping
import org.springframework.web.bind.annotation.RestController
import org.springframework.web.server.ResponseStatusException
import org.springframework.web.server.ServerWebExchange
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.netty.http.server.HttpServerRequest

/** Endpoints that run whatever their client has left for them. Each has another kind of response. */
@RestController
internal class Visits(private val environment: Environment) {
    private val expected = ConcurrentHashMap<String, Visit>()

    /** @param request a method and a path, such as `POST /single` */
    fun open(request: String, keepAlive: Boolean = true, work: (ServerWebExchange) -> Flux<String>): Visit {
        val id = UUID.randomUUID().toString()
        val socket = Socket("127.0.0.1", environment.getRequiredProperty("local.server.port").toInt())
        val visit = Visit(socket, work).also { expected[id] = it }
        val headers = "Host: shop\r\nContent-Length: 0\r\nConnection: ${if (keepAlive) "keep-alive" else "close"}"
        socket.soTimeout = Await.PATIENCE.toMillis().toInt()
        socket.getOutputStream().write("$request/$id HTTP/1.1\r\n$headers\r\n\r\n".toByteArray())
        return visit
    }

    @RequestMapping("/single/{id}")
    fun single(@PathVariable("id") id: String, exchange: ServerWebExchange) = run(id, exchange).then(Mono.just("done"))

    @RequestMapping("/empty/{id}")
    fun empty(@PathVariable("id") id: String, exchange: ServerWebExchange) = run(id, exchange).then()

    @RequestMapping("/streamed/{id}")
    fun streamed(@PathVariable("id") id: String, exchange: ServerWebExchange): Flux<String> =
        Flux.just("hello").concatWith(run(id, exchange))

    /** A stream that looks like a single result to a client. */
    @RequestMapping("/measured/{id}")
    fun measured(@PathVariable("id") id: String, exchange: ServerWebExchange) = exchange.response.run {
        headers.contentLength = 100
        writeWith(streamed(id, exchange).map { bufferFactory().wrap(it.toByteArray()) })
    }

    @RequestMapping("/error/{id}")
    fun error(@PathVariable("id") id: String, exchange: ServerWebExchange): Mono<String> =
        run(id, exchange).then(Mono.error(ResponseStatusException(HttpStatus.CONFLICT)))

    private fun run(id: String, exchange: ServerWebExchange): Flux<String> {
        val visit = checkNotNull(expected.remove(id))
        ServerHttpRequestDecorator.getNativeRequest<HttpServerRequest>(exchange.request).withConnection { connection ->
            // Netty queues its own handling of the close just after it has called this listener.
            val loop = connection.channel().eventLoop()
            fun report(event: CompletableFuture<Unit>) = loop.execute { loop.execute { event.complete(Unit) } }
            connection.onDispose { report(visit.closed) }
            connection.onTerminate().subscribe(null, null) { report(visit.ended) }
        }
        return visit.work(exchange)
    }

    class Visit(private val socket: Socket, val work: (ServerWebExchange) -> Flux<String>) : AutoCloseable {
        private val response = Scanner(socket.getInputStream(), Charsets.ISO_8859_1)

        // These two complete when the server has handled the end of the response, and of the connection.
        val ended = CompletableFuture<Unit>()
        val closed = CompletableFuture<Unit>()

        fun awaitFirstItem() = checkNotNull(response.findWithinHorizon("hello", 0))

        fun awaitEnd() = check(Await.within(Await.PATIENCE, ended::isDone)) { "The request does not end" }

        fun leave() {
            close()
            check(Await.within(Await.PATIENCE, closed::isDone)) { "The server does not notice the disconnect" }
        }

        override fun close() = socket.close()
    }
}
