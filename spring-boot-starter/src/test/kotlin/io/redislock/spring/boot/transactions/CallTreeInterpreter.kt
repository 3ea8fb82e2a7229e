package io.redislock.spring.boot.transactions

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.spring.boot.transactions.CallTreeRun.Place
import io.redislock.spring.boot.transactions.CallTreeRun.PlannedFailure
import java.time.Duration
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.launch
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.asFlux
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.springframework.beans.factory.BeanFactory
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.reactive.executeAndAwait
import org.springframework.transaction.reactive.transactional
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.SignalType

/** Runs the steps of a tree as an application would write them, with Reactor or with coroutines. */
internal class CallTreeInterpreter(private val run: CallTreeRun, private val beans: BeanFactory) {
    private val locks = beans.getBean(ReactiveRedisLocks::class.java)

    fun keyOf(lock: Lock) = "${run.tree.seed}:${lock.key}".also(run.keys::add)

    fun withReactor(step: Step, parent: Place): Mono<Void> = Mono.defer {
        val place = parent.enter(step)
        when (step) {
            is Write -> place.write(step.row)
            is Delay -> Mono.delay(Duration.ofMillis(step.millis)).then()
            is Hold -> place.hold()
            is Fail -> place.unlessDoomed { Mono.error(PlannedFailure()) }
            is InSequence -> step.children.fold(Mono.empty<Void>()) { all, next -> all.then(withReactor(next, place)) }
            is InParallel -> Flux.fromIterable(step.children).flatMap { branch ->
                withReactor(branch, place).onErrorResume { place.interrupt().then(Mono.error(it)) }
            }.then()
            is Timeout -> withReactor(step.body, place)
                .timeout(place.whenHeld().then(place.interrupt()).thenReturn(0), Mono.error(PlannedFailure()))
                .onErrorResume(PlannedFailure::class.java) { failure ->
                    step.fallback?.let { withReactor(it, parent) } ?: Mono.error(failure)
                }
            is Call -> place.beforeCall().then(
                when (step.shape) {
                    Shape.MONO -> Mono.defer { callMono(step, place) }.then()
                    Shape.FLUX -> Flux.defer { callFlux(step, place) }.then()
                    Shape.SUSPENDING -> mono { callSuspending(step, place) }.then()
                    Shape.FLOW -> Flux.defer { callFlow(step, place).asFlux() }.then()
                },
            )
        }
    }

    private suspend fun withCoroutines(step: Step, parent: Place) {
        val place = parent.enter(step)
        when (step) {
            is Write, is Delay, is Hold, is Fail -> withReactor(step, parent).awaitSingleOrNull()
            is InSequence -> step.children.forEach { withCoroutines(it, place) }
            is InParallel -> coroutineScope { step.children.forEach { launch { runBranch(it, place) } } }
            is Timeout -> try {
                runUntilHeld(step.body, place)
            } catch (failure: PlannedFailure) {
                withCoroutines(step.fallback ?: throw failure, parent)
            }
            is Call -> {
                place.beforeCall().awaitSingleOrNull()
                when (step.shape) {
                    Shape.MONO -> callMono(step, place).awaitSingle()
                    Shape.FLUX -> callFlux(step, place).asFlow().collect()
                    Shape.SUSPENDING -> callSuspending(step, place)
                    Shape.FLOW -> callFlow(step, place).collect()
                }
            }
        }
    }

    private suspend fun runBranch(branch: Step, place: Place) = try {
        withCoroutines(branch, place)
    } catch (failure: PlannedFailure) {
        place.interrupt().awaitSingleOrNull()
        throw failure
    }

    /** Like `withTimeout`, this returns only when the cancelled body has ended. */
    private suspend fun runUntilHeld(body: Step, place: Place) = coroutineScope {
        val timer = launch {
            place.whenHeld().then(place.interrupt()).awaitSingleOrNull()
            throw PlannedFailure()
        }
        withCoroutines(body, place)
        timer.cancel()
    }

    private fun callMono(call: Call, place: Place): Mono<Int> {
        val body = reactorBody(call, place)
        val lock = call.lock
        val operator = demarcating(call) as? TransactionalOperator
        return when {
            operator != null -> operator.transactional(body)
            lock == null -> methods(call).mono(body)
            !lock.annotated -> locks.withLock(keyOf(lock), options(lock)) { body }
            lock.finishOnCancel -> methods(call).finishingMono(keyOf(lock), body)
            else -> methods(call).lockedMono(keyOf(lock), body)
        }
    }

    private fun callFlux(call: Call, place: Place): Flux<Int> {
        val body = reactorBody(call, place).flux()
        val lock = call.lock
        val operator = demarcating(call) as? TransactionalOperator
        return when {
            operator != null -> operator.transactional(body)
            lock == null -> methods(call).flux(body)
            !lock.annotated -> locks.withLockMany(keyOf(lock), options(lock)) { body }
            lock.finishOnCancel -> methods(call).finishingFlux(keyOf(lock), body)
            else -> methods(call).lockedFlux(keyOf(lock), body)
        }
    }

    private suspend fun callSuspending(call: Call, place: Place): Int {
        val body = suspend { coroutineBody(call, place) }
        val lock = call.lock
        val operator = demarcating(call) as? TransactionalOperator
        return when {
            operator != null -> operator.executeAndAwait { body() }
            lock == null -> methods(call).suspending(body)
            !lock.annotated -> locks.withLockAndAwait(keyOf(lock), options(lock)) { body() }
            lock.finishOnCancel -> methods(call).finishingSuspending(keyOf(lock), body)
            else -> methods(call).lockedSuspending(keyOf(lock), body)
        }
    }

    private fun callFlow(call: Call, place: Place): Flow<Int> {
        val body = flow { emit(coroutineBody(call, place)) }
        val lock = call.lock
        val operator = demarcating(call) as? TransactionalOperator
        return when {
            operator != null -> body.transactional(operator)
            lock == null -> methods(call).flow(body)
            !lock.annotated -> locks.withLockAsFlow(keyOf(lock), options(lock)) { body }
            lock.finishOnCancel -> methods(call).finishingFlow(keyOf(lock), body)
            else -> methods(call).lockedFlow(keyOf(lock), body)
        }
    }

    private fun reactorBody(call: Call, place: Place): Mono<Int> = place.beginBody()
        .flatMap { runs -> if (runs) withReactor(call.body, place).then(place.unlessDoomed()) else Mono.empty() }
        .doFirst(place::bodyStarted)
        .doOnSuccess { place.bodyCompleted() }
        .doFinally { place.bodyEnded(cancelled = it == SignalType.CANCEL) }
        .thenReturn(0)

    private suspend fun coroutineBody(call: Call, place: Place): Int {
        place.bodyStarted()
        val outcome = runCatching {
            if (place.beginBody().awaitSingle()) {
                withCoroutines(call.body, place)
                place.unlessDoomed().awaitSingleOrNull()
            }
        }
        place.bodyEnded(cancelled = outcome.exceptionOrNull() is CancellationException)
        return outcome.onSuccess { place.bodyCompleted() }.map { 0 }.getOrThrow()
    }

    private fun demarcating(call: Call) = beans.getBean(call.transaction?.name ?: "NONE")

    private fun methods(call: Call) = demarcating(call) as CallTreeMethods

    private fun options(lock: Lock) = locks.defaults()
        .let { if (lock.reentrant) it.reentrant() else it }
        .let { if (lock.finishOnCancel) it.finishOnCancel() else it }
}
