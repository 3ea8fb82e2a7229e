package io.redislock.spring.boot.web

import io.redislock.spring.boot.Locked
import java.nio.file.Path
import java.util.concurrent.ConcurrentHashMap
import kotlinx.coroutines.reactive.asFlow
import org.springframework.core.io.FileSystemResource
import org.springframework.core.io.Resource
import org.springframework.http.ResponseEntity
import org.springframework.web.reactive.function.BodyInserters
import org.springframework.web.reactive.function.server.HandlerFunction
import org.springframework.web.reactive.function.server.RouterFunction
import org.springframework.web.reactive.function.server.ServerRequest
import org.springframework.web.reactive.function.server.ServerResponse
import org.springframework.web.reactive.function.server.bodyAndAwait
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Locked handlers whose bodies are read after they have returned. */
internal open class Reports {
    @Locked("#id", waitAtMost = "30s")
    open fun publisher(id: String, body: Flux<String>): Mono<ServerResponse> =
        ServerResponse.ok().body(body, String::class.java)

    @Locked("#id", waitAtMost = "30s")
    open fun inserter(id: String, body: Flux<String>): Mono<ServerResponse> =
        ServerResponse.ok().body(BodyInserters.fromPublisher(body, String::class.java))

    @Locked("#id", waitAtMost = "30s")
    open fun empty(id: String, body: Flux<String>): Mono<ServerResponse> = ServerResponse.ok().build(body.then())

    @Locked("#id", waitAtMost = "30s")
    open fun entity(id: String, body: Flux<String>): Mono<ResponseEntity<Flux<String>>> =
        Mono.just(ResponseEntity.ok(body))

    @Locked("#id", waitAtMost = "30s")
    open suspend fun suspending(id: String, body: Flux<String>): ServerResponse =
        ServerResponse.ok().bodyAndAwait(body.asFlow())

    @Locked(keys = ["#id", "#id + ':other'"], waitAtMost = "30s", finishOnCancel = true)
    open fun keys(id: String, body: Flux<String>): Mono<ServerResponse> =
        ServerResponse.ok().body(body, String::class.java)

    @Locked("#id", readLock = true)
    open fun file(id: String, file: Path): Mono<Resource> = Mono.just(FileSystemResource(file))

    @Locked("#id", readLock = true)
    open fun fileEntity(id: String, file: Path): Mono<ResponseEntity<Resource>> =
        Mono.just(ResponseEntity.ok(FileSystemResource(file)))

    @Locked("#id", suppressWarnings = ["late-body"])
    open fun early(id: String, body: Flux<String>): Mono<ServerResponse> =
        ServerResponse.ok().body(body, String::class.java)
}

/** The response to `/{id}` is whatever the test has put into [answers]. */
internal class ReportRoutes : RouterFunction<ServerResponse> {
    val answers = ConcurrentHashMap<String, () -> Mono<ServerResponse>>()

    override fun route(request: ServerRequest): Mono<HandlerFunction<ServerResponse>> =
        Mono.just(HandlerFunction { answers.getValue(request.path().drop(1))() })
}
