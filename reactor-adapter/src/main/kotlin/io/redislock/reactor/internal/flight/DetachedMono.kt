package io.redislock.reactor.internal.flight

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
 * Runs [block] for each subscription, in the context of [caller] but not as its child, and with the subscriber's
 * Reactor context in place of the caller's. Empty for `null`. Unlike `mono { }`, it keeps the subscriber's locks until
 * the block and its children have ended, also after a cancel.
 */
@JvmSynthetic
internal fun detachedMono(
    caller: CoroutineContext,
    block: suspend CoroutineScope.() -> Any?,
): Mono<Any> =
    Mono.create { sink ->
        val context = Context.of(sink.contextView())
        val scope = CoroutineScope(caller.minusKey(Job) + ReactorContext(context))
        var value: Any? = null
        val job = scope.async(start = CoroutineStart.LAZY) { value = block() }
        val hold = WorkScope.current(context)?.hold { job.isCancelled }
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
