package io.redislock.spring.boot.transactions

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.FlowCollector
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.springframework.transaction.ReactiveTransaction
import org.springframework.transaction.ReactiveTransactionManager
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.reactive.executeAndAwait
import org.springframework.transaction.reactive.transactional
import org.springframework.transaction.support.DefaultTransactionDefinition
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Runs the calls of a [Program] as an application would write them, with Reactor or with coroutines. */
internal class ProgramInterpreter(private val run: ProgramRun) {
    private val locks by lazy { run.beans.getBean(ReactiveRedisLocks::class.java) }

    fun withReactor(action: Action): Flux<Int> = Flux.defer {
        when (action) {
            is Action.Block -> Flux.concat(action.actions.map(::withReactor))
            is Action.Catch -> withReactor(action.body).doOnError(run::recordFailure).onErrorComplete()
            is Action.Emit -> run.newElement().let { Flux.just(it).concatWith(nothingAfter(run.whenHandled(it))) }
            is Action.Invoke -> when (action.shape) {
                Shape.MONO -> nothingAfter(callMono(action).flatMap { run.record("result $it") })
                Shape.SUSPENDING -> nothingAfter(mono { callSuspending(action) }.flatMap { run.record("result $it") })
                Shape.FLUX -> consume(action, callFlux(action))
                Shape.FLOW -> consume(action, callFlow(action).asFlux())
            }
            else -> nothingAfter(run.perform(action))
        }
    }

    private fun nothingAfter(step: Mono<Void>): Flux<Int> = step.thenMany(Flux.empty())

    private fun consume(call: Action.Invoke, stream: Flux<Int>): Flux<Int> = stream.concatMap { element ->
        run.record("element $element").thenMany(withReactor(call.forEach!!))
            .then(if (call.passesOn) Mono.just(element) else Mono.fromRunnable { run.markHandled(element) })
    }

    private suspend fun FlowCollector<Int>.withCoroutines(action: Action) {
        when (action) {
            is Action.Block -> action.actions.forEach { withCoroutines(it) }
            is Action.Catch -> runCatching { withCoroutines(action.body) }.onFailure(run::recordFailure)
            is Action.Emit -> run.whenHandled(run.newElement().also { emit(it) }).awaitSingleOrNull()
            is Action.Invoke -> when (action.shape) {
                Shape.MONO -> run.record("result ${callMono(action).awaitSingle()}").awaitSingleOrNull()
                Shape.SUSPENDING -> run.record("result ${callSuspending(action)}").awaitSingleOrNull()
                Shape.FLUX -> consume(action, callFlux(action).asFlow())
                Shape.FLOW -> consume(action, callFlow(action))
            }
            else -> run.perform(action).awaitSingleOrNull()
        }
    }

    private suspend fun FlowCollector<Int>.consume(call: Action.Invoke, stream: Flow<Int>) = stream.collect { element ->
        run.record("element $element").awaitSingleOrNull()
        withCoroutines(call.forEach!!)
        if (call.passesOn) emit(element) else run.markHandled(element)
    }

    private fun callMono(call: Action.Invoke): Mono<Int> {
        val body = withReactor(call.body).then(Mono.just(call.id))
        val unlocked = {
            operator(call)?.execute { status -> body.also { mark(call, status) } }?.single() ?: methods(call).mono(body)
        }
        val lock = lockOf(call) ?: return unlocked()
        return when {
            !lock.annotated -> locks.withLock(lock.key, options(lock)) { unlocked() }
            lock.finishOnCancel -> methods(call).finishingMono(lock.key, body)
            else -> methods(call).lockedMono(lock.key, body)
        }
    }

    private fun callFlux(call: Action.Invoke): Flux<Int> {
        val body = withReactor(call.body)
        val unlocked = {
            operator(call)?.execute { status -> body.also { mark(call, status) } } ?: methods(call).flux(body)
        }
        val lock = lockOf(call) ?: return unlocked()
        return when {
            !lock.annotated -> locks.withLockMany(lock.key, options(lock)) { unlocked() }
            lock.finishOnCancel -> methods(call).finishingFlux(lock.key, body)
            else -> methods(call).lockedFlux(lock.key, body)
        }
    }

    private suspend fun callSuspending(call: Action.Invoke): Int {
        val body = suspend { call.id.also { FlowCollector<Int> { error("not a stream") }.withCoroutines(call.body) } }
        val unlocked = suspend {
            operator(call)?.executeAndAwait { status -> body().also { mark(call, status) } }
                ?: methods(call).suspending(body)
        }
        val lock = lockOf(call) ?: return unlocked()
        return when {
            !lock.annotated -> locks.withLockAndAwait(lock.key, options(lock)) { unlocked() }
            lock.finishOnCancel -> methods(call).finishingSuspending(lock.key, body)
            else -> methods(call).lockedSuspending(lock.key, body)
        }
    }

    private fun callFlow(call: Action.Invoke): Flow<Int> {
        val body = flow { withCoroutines(call.body) }
        val unlocked = { operator(call)?.let { body.transactional(it) } ?: methods(call).flow(body) }
        val lock = lockOf(call) ?: return unlocked()
        return when {
            !lock.annotated -> locks.withLockAsFlow(lock.key, options(lock)) { unlocked() }
            lock.finishOnCancel -> methods(call).finishingFlow(lock.key, body)
            else -> methods(call).lockedFlow(lock.key, body)
        }
    }

    private fun operator(call: Action.Invoke): TransactionalOperator? {
        val annotation = call.transaction?.takeIf { it.byOperator }?.kind?.annotation ?: return null
        val operator = TransactionalOperator.create(
            run.beans.getBean(annotation.value, ReactiveTransactionManager::class.java),
            DefaultTransactionDefinition(annotation.propagation.value()).apply { isReadOnly = annotation.readOnly },
        )
        return run.beans.autowireCapableBeanFactory.initializeBean(operator, "operator") as TransactionalOperator
    }

    private fun mark(call: Action.Invoke, status: ReactiveTransaction) {
        if (call.transaction!!.rollbackOnly) status.setRollbackOnly()
    }

    private fun methods(call: Action.Invoke) =
        run.beans.getBean(call.transaction?.kind?.name ?: "NONE") as CallTreeMethods

    private fun lockOf(call: Action.Invoke) = run.locking.lockOf(call, run.program)

    private fun options(lock: Lock) = locks.defaults().let { if (lock.finishOnCancel) it.finishOnCancel() else it }
}
