package io.redislock.reactor

import io.redislock.LockLostException
import io.redislock.LockOptions
import io.redislock.RedisLockException
import io.redislock.reactor.internal.composed.LeaderElection
import io.redislock.reactor.internal.work.EnclosingRequest
import io.redislock.reactor.internal.work.GuardedWork
import io.redislock.reactor.internal.work.SingleLockGuard
import io.redislock.reactor.internal.work.WorkEnd
import io.redislock.reactor.internal.work.WorkProtocol
import io.redislock.reactor.internal.work.WorkScope
import io.redislock.reactor.internal.work.checkResult
import kotlin.coroutines.ContinuationInterceptor
import kotlin.coroutines.CoroutineContext
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.TimeoutCancellationException
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.isActive
import kotlinx.coroutines.job
import kotlinx.coroutines.withContext
import reactor.core.Disposables
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.util.context.Context

/**
 * Acquires a lock, and takes a suspending block through the [WorkProtocol]. It is not `withLock` around `mono { }`:
 * that would be no child of the caller, and a cancel would release the lock while the block still cleans up.
 *
 * ```
 *   acquire ---- block and its children ------------ ended ---- release ---- result
 *   acquire ---- block -- lost: cancelled ---------- ended ---- release ---- LockLostException
 *   acquire ---- block -- the caller is cancelled -- ended ---- release ---- CancellationException
 * ```
 *
 * The release begins when the block, its children and the holds on its [WorkScope] have ended, for any reason. So after
 * a result the lock can mostly be handed on from any thread. After a failure or a cancel it is not handed on: a `Mono`
 * that was awaited then may still be in the middle of a step.
 *
 * @param stream whether the block emits to a flow or leads, and so may never end
 */
@JvmSynthetic
internal suspend fun <T> Mono<RedisLock>.thenLocked(
    options: LockOptions,
    stream: Boolean,
    block: suspend CoroutineScope.(RedisLock) -> T,
): T {
    val caller = currentCoroutineContext()
    // This is decided here, because nothing may fail between the block and the release.
    val success = if (caller.hasTurns()) WorkEnd.ON_ALL_THREADS else WorkEnd.ON_THIS_THREAD
    val scope = WorkScope(caller.reactor())
    val lock = checkNotNull(contextWrite(scope::contextForAcquisition).awaitLock()) { "busy is an error here" }
    val steps = WorkProtocol(scope, SingleLockGuard(lock), options, caller.reactor())
    val released = Sinks.empty<Unit>()
    steps.begin({ !caller.isActive }) { if (it == null) released.tryEmitEmpty() else released.tryEmitError(it) }
    val running = scope.deferRelease {
        lock.loss().isPresent || (caller[Job]?.isCancelled == true && !steps.finishesOnCancel())
    }
    var result: T? = null // A cancel or a loss can replace it after the block has returned.
    val work: suspend CoroutineScope.() -> T = { block(lock).also { if (!stream) result = it } }
    val outcome =
        runCatching {
            steps.joinRequest(!stream)?.awaitValue()
            val context = scope.contextForWork(caller.reactor())
            when {
                options.isFinishOnCancel -> withReactorContext(context) {
                    despiteCancel(lock) { whileHeld(steps, scope, scope.enclosingLockLosses(), work) }
                }
                steps.mayBeReprieved() -> withReprieve(steps, lock, context) { whileHeld(steps, scope, it, work) }
                else -> withReactorContext(context) { whileHeld(steps, scope, Flux.empty(), work) }
            }
        }
    running.dispose()
    val ofBlock = outcome.exceptionOrNull()
    val ofLock =
        runCatching {
            steps.end(if (ofBlock != null) null else success)
            if (scope.isRunning) { // A hold may never end, so a loss ends the wait. The release still follows.
                steps.watch { loss -> released.tryEmitError(loss) }
            }
            released.asMono().awaitDespiteCancel()
        }.exceptionOrNull()
    if (ofLock != null && ofLock !is LockLostException) { // from another implementation of RedisLock
        ofBlock?.addSuppressed(ofLock)
    }
    steps.conclude(ofBlock, ofLock)?.let { failure ->
        EnclosingRequest.discard(caller.reactor(), result, false)
        throw failure
    }
    result?.let { EnclosingRequest.announce(caller.reactor(), it) }
    return outcome.getOrThrow()
}

/** Runs the block once elected. Returns the next term after a loss, and `null` when the candidacy is over. */
@JvmSynthetic
internal suspend fun LeaderElection.ElectAndLeadCycle.serve(
    block: suspend CoroutineScope.(RedisLock) -> Unit,
): LeaderElection.ElectAndLeadCycle? =
    try {
        acquireLeadership().thenLocked(LockOptions.defaults(), stream = true, block)
        null
    } catch (failure: RedisLockException) {
        when {
            isEndedByClosing(failure) -> null
            isElectionOrLeaseLost(failure) -> nextCycleAfterBackoff()
            else -> throw failure
        }
    } catch (cancellation: CancellationException) {
        if (currentCoroutineContext().isActive && !cancellation.abortsFlow()) warnThatWorkCancelledItself(cancellation)
        throw cancellation
    }

/** `first`, `take` and the like stop a flow by throwing this internal exception from `emit`. */
private fun CancellationException.abortsFlow(): Boolean =
    javaClass.name == "kotlinx.coroutines.flow.internal.AbortFlowException"

/** Shields the block from a cancel. The loss of an enclosing lock would arrive as one, so it is watched directly. */
private suspend fun <T> despiteCancel(
    lock: RedisLock,
    block: suspend () -> T,
): T {
    val caller = currentCoroutineContext()
    caller.ensureActive() // an earlier cancel may have released the enclosing locks, or ended a transaction
    val outcome = runCatching { withContext(NonCancellable) { block() } }
    if (!caller.isActive) {
        outcome.onFailure { GuardedWork.logUnawaited(lock, it) }
        caller.ensureActive()
    }
    return outcome.getOrThrow()
}

/**
 * Runs the block outside the caller's job, and passes a cancel on unless the work is granted its reprieve. The block's
 * argument then emits if it must stop after all.
 */
private suspend fun <T> withReprieve(
    steps: WorkProtocol,
    lock: RedisLock,
    context: Context,
    block: suspend (Flux<Throwable>) -> T,
): T {
    val caller = currentCoroutineContext()
    val detached = Job()
    val stops = Sinks.one<Flux<out Throwable>>()
    val link = Job(caller[Job])
    link.invokeOnCompletion { cause ->
        if (cause is CancellationException) steps.tryIgnoreCancel()?.let(stops::tryEmitValue) ?: detached.cancel(cause)
    }
    caller.ensureActive() // A reprieve is only for work that has begun.
    val outcome = runCatching { withReactorContext(context, detached) { block(stops.asMono().flatMapMany { it }) } }
    link.complete()
    if (steps.finishesOnCancel()) {
        // An emit to the caller's flow throws the caller's cancellation.
        outcome.onFailure {
            if (it !is CancellationException || it is TimeoutCancellationException) GuardedWork.logUnawaited(lock, it)
        }
        caller.ensureActive()
    }
    return outcome.getOrThrow()
}

/**
 * Whether a coroutine goes on in turns of its own. Under `Dispatchers.Unconfined` it goes on inside the signal that it
 * has awaited, and a `doFinally` there follows only when the coroutine suspends again, in the release for instance.
 */
private fun CoroutineContext.hasTurns(): Boolean =
    (this[ContinuationInterceptor] as? CoroutineDispatcher)?.isDispatchNeeded(this) == true

/** Awaits the lock, and releases it if the coroutine is cancelled before it owns it; `null` when there is none. */
@JvmSynthetic
internal suspend fun Mono<RedisLock>.awaitLock(): RedisLock? =
    awaitOwned { lock, context -> lock.release().contextWrite(context).subscribe() }

/**
 * Runs the block in two scopes. The inner one has the block and its children. The outer one also has the watch, a job
 * that fails when the lock is lost and thereby cancels everything. It fails on the thread that reports the loss, so
 * that a block that computes on the caller's only thread notices it too.
 */
private suspend fun <T> whileHeld(
    steps: WorkProtocol,
    scope: WorkScope,
    otherLosses: Flux<out Throwable>,
    block: suspend CoroutineScope.() -> T,
): T =
    coroutineScope {
        val watch = Job(coroutineContext.job)
        watch.invokeOnCompletion { if (it is CancellationException) scope.markCancelled() } // by the caller
        val watching = Disposables.composite()
        try {
            coroutineScope {
                val work = coroutineContext.job
                fun end(failure: Throwable) = scope.cancelWork {
                    if (work.isActive) { // else the block is ending already, and the caller gets its own failure
                        watch.completeExceptionally(failure)
                    }
                }
                watching.add(steps.markInUseAndWatch(::end))
                watching.add(otherLosses.subscribe(::end, ::end))
                ensureActive()
                steps.requireHeld()
                block().also { checkResult(it, coroutineContext.reactor()) }
            }
        } finally {
            watching.dispose()
            watch.complete()
        }
    }
