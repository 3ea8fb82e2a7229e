package io.redislock.spring.boot.scenarios

import io.redislock.reactor.RedisLock
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.transactions.ObservedDatabase
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.concurrent.TimeoutException
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.springframework.web.server.ServerWebExchange
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.util.context.ContextView

/** The application's code for a scenario. Each attempt at an item writes a row, and then pauses until [proceed]. */
internal class ScenarioProgram(private val scenario: Scenario, private val application: ScenarioApplication) {
    private val locks = application.locks
    private val methods = application.methods
    private val rows = AtomicInteger()
    val siteKey = UUID.randomUUID().toString()
    val outerKey = "$siteKey:outer"
    val itemKeys = List(scenario.items.count) { "$siteKey:$it" }
    val attempts = CopyOnWriteArrayList<Attempt>()
    val connections = ObservedDatabase.Borrowed()
    val blockingFunctions = AtomicInteger()
    val proceed = CompletableFuture<String>()
    val timeout = CompletableFuture<String>()
    val retry = CompletableFuture<Unit>()

    /** Completes when the pipeline has ended, or its cancel has returned. */
    val ended = CompletableFuture<Unit>()

    /** The pipeline's error, and any but a timeout that was retried. */
    val failures = CopyOnWriteArrayList<Throwable>()

    inner class Attempt(val item: Int) {
        val row = rows.incrementAndGet()
        val paused = CompletableFuture<Unit>()
        val fate = CompletableFuture<Fate>()

        override fun toString() = "item $item: ${fate.getNow(null) ?: "running"}"
    }

    fun pipeline(): Flux<String> = underOuterLock(items())
        .doOnError { failures += it }.onErrorComplete()
        .doFinally { ended.complete(Unit) }
        .contextWrite { it.put(ObservedDatabase.Borrowed::class.java, connections) }

    private fun underOuterLock(items: Flux<String>): Flux<String> = when (scenario.outer) {
        Outer.NONE -> items
        Outer.STREAM ->
            if (scenario.annotated) methods.flux(outerKey, items) else locks.withLockMany(outerKey) { items }
        Outer.SINGLE_RESULT -> when (scenario.work) {
            Work.SUSPENDING -> suspending(outerKey, items.last())
            else -> single(outerKey, items.last())
        }.flux()
    }

    private fun items(): Flux<String> = when (scenario.items) {
        Items.ONE -> timed(0).flux()
        Items.CONCAT_MAP -> Flux.range(0, itemKeys.size).concatMap(::timed)
        Items.FLAT_MAP -> Flux.range(0, itemKeys.size).flatMap(::timed, scenario.items.atOnce)
    }

    private fun timed(item: Int): Mono<String> = when (scenario.event) {
        Event.TIMEOUT -> call(item).timeout(Mono.fromFuture(timeout, true))
        Event.TIMEOUT_AND_RETRY -> Mono.defer {
            when {
                timeout.isDone -> Mono.fromFuture(retry, true).flatMap { call(item) }
                else -> call(item).timeout(Mono.fromFuture(timeout, true))
            }
        }.doOnError { if (it !is TimeoutException) failures += it }.retry(1)
        else -> call(item)
    }

    private fun call(item: Int): Mono<String> {
        val key = itemKeys[item]
        val inside = scenario.transaction == Transaction.INSIDE_LOCK
        val work = work(item)
        val locked = when (scenario.work) {
            Work.MONO -> single(key, work, inside)
            Work.SUSPENDING -> suspending(key, work, inside)
            Work.FLUX -> stream(key, work, inside).last()
            Work.BLOCKING -> blocking(key, item)
            Work.RELEASED_HANDLE -> application.locksOfHandles.acquireOrFail(key)
                .flatMap { lock -> work.doFinally { lock.release().subscribe() } }
            Work.FORGOTTEN_HANDLE -> application.locksOfHandles.acquireOrFail(key)
                .flatMap { lock -> Mono.deferContextual { work.doOnNext { _ -> leaveInExchange(lock, it) } } }
        }
        return if (scenario.transaction == Transaction.AROUND_LOCK) methods.inTransaction(locked) else locked
    }

    private fun leaveInExchange(lock: RedisLock, context: ContextView) {
        context.getOrEmpty<ServerWebExchange>(ServerWebExchange::class.java).ifPresent { it.attributes["lock"] = lock }
    }

    private fun single(key: String, work: Mono<String>, transactional: Boolean = false): Mono<String> = when {
        !scenario.annotated -> locks.withLock(key) { if (transactional) methods.inTransaction(work) else work }
        transactional -> methods.transactionalMono(key, work)
        else -> methods.mono(key, work)
    }

    private fun stream(key: String, work: Mono<String>, transactional: Boolean): Flux<String> = when {
        !scenario.annotated -> locks.withLockMany(key) { if (transactional) methods.inTransaction(work) else work }
        transactional -> methods.transactionalFlux(key, work)
        else -> methods.flux(key, work)
    }

    private fun suspending(key: String, work: Mono<String>, transactional: Boolean = false): Mono<String> = mono {
        val block = suspend { work.awaitSingle() }
        when {
            !scenario.annotated ->
                locks.withLockAndAwait(key) { if (transactional) methods.inSuspendingTransaction(block) else block() }
            transactional -> methods.transactionalSuspending(key, block)
            else -> methods.suspending(key, block)
        }
    }

    private fun blocking(key: String, item: Int): Mono<String> {
        val call = locks.withLockCallable(key, locks.defaults().reentrant()) {
            blockingFunctions.incrementAndGet()
            try {
                val transactional = scenario.transaction != Transaction.NONE
                if (transactional) application.jdbcTransaction.execute { block(item) } else block(item)
            } finally {
                blockingFunctions.decrementAndGet()
            }
        }
        return if (scenario.annotated) methods.mono(key, call) else call
    }

    private fun work(item: Int): Mono<String> = Mono.defer {
        val attempt = Attempt(item).also(attempts::add)
        val transactional = scenario.transaction != Transaction.NONE
        (if (transactional) application.database.write(scenario.seed, attempt.row) else Mono.empty())
            .then(Mono.fromFuture(proceed, true).doOnRequest { attempt.paused.complete(Unit) })
            .doOnNext { attempt.fate.complete(Fate.FINISHES) }
            .doOnCancel { attempt.fate.complete(Fate.CANCELLED) }
    }

    private fun block(item: Int): String {
        val attempt = Attempt(item).also(attempts::add)
        try {
            if (scenario.transaction != Transaction.NONE) {
                application.jdbc.update("insert into written values (?, ?)", scenario.seed, attempt.row)
            }
            attempt.paused.complete(Unit)
            return proceed.get().also { attempt.fate.complete(Fate.FINISHES) }
        } finally {
            attempt.fate.complete(Fate.CANCELLED)
        }
    }
}
