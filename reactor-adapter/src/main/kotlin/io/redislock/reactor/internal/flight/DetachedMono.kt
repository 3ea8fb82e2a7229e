package io.redislock.reactor.internal.flight

import io.redislock.reactor.internal.work.ThreadMarkingElement
import io.redislock.reactor.internal.work.WorkScope
import kotlin.coroutines.CoroutineContext
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.reactor.ReactorContext
import reactor.core.Disposables
import reactor.core.publisher.Mono
import reactor.util.context.Context

/**
 * Creates a `Mono` that runs [block] for each subscription, and is empty if the block returns `null`. The block runs in
 * the coroutine context of [caller], but not as the caller's child, and with the subscriber's Reactor context in place
 * of the caller's. Unlike `mono { }`, this keeps the locks of the subscriber's enclosing work held until the block and
 * its children have ended, even after a cancellation.
 */
@JvmSynthetic
internal fun detachedMono(
    caller: CoroutineContext,
    block: suspend CoroutineScope.() -> Any?,
): Mono<Any> =
    Mono.create { sink ->
        val context = Context.of(sink.contextView())
        val scope = CoroutineScope(caller.minusKey(Job) + ReactorContext(context) + ThreadMarkingElement)
        var value: Any? = null
        val job = scope.async(start = CoroutineStart.LAZY) { value = block() }
        val hold = WorkScope.current(context)?.deferRelease { job.isCancelled }
        val awaited = Disposables.single()
        job.invokeOnCompletion { failure ->
            hold?.dispose()
            if (failure == null) {
                sink.success(value)
            } else if (!awaited.isDisposed) {
                sink.error(failure)
            }
        }
        sink.onCancel {
            awaited.dispose()
            job.cancel()
        }
        job.start()
    }
