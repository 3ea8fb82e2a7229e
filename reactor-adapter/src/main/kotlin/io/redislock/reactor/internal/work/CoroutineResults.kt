package io.redislock.reactor.internal.work

import kotlinx.coroutines.Deferred
import reactor.util.context.ContextView

/** Applies [UnfinishedResults] to the result of a coroutine, and counts a `Deferred` as a future. */
internal object CoroutineResults {
    /** @param work the Reactor context of the coroutine, which has no scope if the locks are a mock */
    @JvmStatic
    fun check(result: Any?, work: ContextView) {
        val scope = WorkScope.current(work) ?: return
        if (result is Deferred<*>) {
            val hold = scope.deferRelease()
            result.invokeOnCompletion { hold.dispose() }
            result.start()
        } else {
            val remedy = "Await it inside, as with awaitSingleOrNull() or toList(), or use withLockAsFlow for a stream"
            UnfinishedResults.check(result, scope, "coroutine", remedy)
        }
    }
}
