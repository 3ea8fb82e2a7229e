package io.redislock.reactor

import io.redislock.LockLoss
import io.redislock.LockLostException
import io.redislock.reactor.internal.work.GuardedWork
import io.redislock.reactor.internal.work.WorkContext
import io.redislock.reactor.internal.work.WorkEnd
import kotlin.coroutines.ContinuationInterceptor
import kotlin.coroutines.CoroutineContext
import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.job
import kotlinx.coroutines.reactor.ReactorContext
import kotlinx.coroutines.withContext
import reactor.core.Disposables
import reactor.core.publisher.Mono

/**
 * Runs a suspending block under a lock, as `withLock` does with a publisher. It is not `withLock` around `mono { }`:
 * that would be no child of the caller, and a cancel would release the lock while the block still cleans up.
 *
 * ```
 *   acquire ---- block and its children ------------ ended ---- release ---- result
 *   acquire ---- block -- lost: cancelled ---------- ended ---- release ---- LockLostException
 *   acquire ---- block -- the caller is cancelled -- ended ---- release ---- CancellationException
 * ```
 *
 * The release begins when the block and its children have ended, for any reason, and is always awaited. So after a
 * result the lock can mostly be handed on from any thread. After a failure or a cancel it is not handed on: a `Mono`
 * that was awaited then may still be in the middle of a step.
 */
@JvmSynthetic
internal suspend fun <T> Mono<RedisLock>.thenLocked(block: suspend CoroutineScope.(RedisLock) -> T): T {
    val lock = checkNotNull(awaitLock()) { "busy is an error here" }
    try {
        val result =
            if (lock is WorkContext) {
                withContext(ReactorContext(lock.within(currentCoroutineContext().reactor()))) { whileHeld(lock, block) }
            } else {
                whileHeld(lock, block)
            }
        val end = if (currentCoroutineContext().hasTurns()) WorkEnd.ON_ALL_THREADS else WorkEnd.ON_THIS_THREAD
        withContext(NonCancellable) { end.followedBy(lock.release()).awaitValue() }
        GuardedWork.lossOf(lock)?.let { throw it }
        return result
    } catch (failure: Throwable) {
        try {
            withContext(NonCancellable) { lock.release().awaitValue() }
        } catch (other: Throwable) { // from another implementation of RedisLock: this one's release never fails
            failure.addSuppressed(other)
        }
        throw failure
    }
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
private suspend fun <T> whileHeld(lock: RedisLock, block: suspend CoroutineScope.(RedisLock) -> T): T =
    coroutineScope {
        val watch = Job(coroutineContext.job)
        val watching = Disposables.swap()
        try {
            coroutineScope {
                val work = coroutineContext.job
                fun end(failure: Throwable) {
                    if (work.isActive) { // else the block is ending already, and the caller gets its own failure
                        watch.completeExceptionally(failure)
                    }
                }
                watching.update(lock.lost().subscribe({ end(LockLostException(lock.key(), it)) }, ::end))
                lock.requireHeld()
                block(lock)
            }
        } finally {
            watching.dispose()
            watch.complete()
        }
    }

/** The block must not begin after the lease has ended: the dispatcher may have run it late. */
private fun RedisLock.requireHeld() {
    if (!isAcquired) {
        throw LockLostException(key(), loss().orElse(null) ?: LockLoss.EXPIRED)
    }
}

