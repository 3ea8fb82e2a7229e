package io.redislock.reactor.internal.work

import kotlinx.coroutines.Deferred
import kotlinx.coroutines.future.asCompletableFuture
import reactor.util.context.ContextView

/** Applies [UnfinishedResults] to the result of a coroutine, and counts a `Deferred` as a future. */
@JvmSynthetic
internal fun checkResult(result: Any?, work: ContextView) {
    val future = (result as? Deferred<*>)?.apply { start() }?.asCompletableFuture()
    UnfinishedResults.checkResultOfCoroutine(future ?: result, work)
}
