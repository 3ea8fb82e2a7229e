package io.redislock.spring.boot.web

import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.CopyOnWriteArrayList
import reactor.core.publisher.Mono

/** What the requests for one ID have done. Their slow step lasts until the test lets it [proceed]. */
internal class Order {
    val id = UUID.randomUUID().toString().also { ALL[it] = this }
    val steps = CopyOnWriteArrayList<String>()
    val arrived = CompletableFuture<Unit>()
    val begun = CompletableFuture<Unit>()
    val proceed = CompletableFuture<Unit>()

    /** Completes when the server has handled the end of the connection. */
    val disconnected = CompletableFuture<Unit>()

    /** The signal with which the first request has ended. */
    val end = CompletableFuture<String>()

    fun step(name: String): Mono<String> = Mono.fromSupplier { name.also(steps::add) }

    fun pause(): Mono<Unit> = Mono.fromFuture(proceed, true).doOnSubscribe { begun.complete(Unit) }

    fun pay(): Mono<String> = Mono.defer {
        if ("receipt" in steps) Mono.just("receipt") else step("charge").then(pause()).then(step("receipt"))
    }

    /** The insert takes effect even after a cancel, as a statement that was sent does. */
    fun book(): Mono<String> = Mono.defer {
        if ("insert" in steps) return@defer Mono.just("taken")
        val insert = proceed.thenApply { steps.add("insert") }
        begun.complete(Unit)
        Mono.fromFuture(insert, true).thenReturn("booked")
    }

    companion object {
        private val ALL = ConcurrentHashMap<String, Order>()

        fun of(id: String): Order = ALL.getValue(id)
    }
}
