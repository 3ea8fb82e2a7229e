package io.redislock.reactor.internal.work

import kotlin.coroutines.CoroutineContext
import kotlinx.coroutines.ThreadContextElement
import kotlinx.coroutines.reactor.ReactorContext

/** Sets the [CoroutineThreadMarker] of each thread on which a coroutine under a lock runs. */
internal object ThreadMarkingElement : ThreadContextElement<WorkScope?>, CoroutineContext.Key<ThreadMarkingElement> {
    override val key: CoroutineContext.Key<*> get() = this

    override fun updateThreadContext(context: CoroutineContext): WorkScope? =
        CoroutineThreadMarker.swapCurrent(context[ReactorContext]?.let { WorkScope.current(it.context) })

    override fun restoreThreadContext(context: CoroutineContext, oldState: WorkScope?) {
        CoroutineThreadMarker.swapCurrent(oldState)
    }
}
