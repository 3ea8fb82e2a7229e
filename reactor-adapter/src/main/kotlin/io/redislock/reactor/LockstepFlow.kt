package io.redislock.reactor

import io.redislock.reactor.internal.work.EnclosingRequest
import kotlinx.coroutines.channels.BufferOverflow
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.FlowCollector
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.isActive
import kotlinx.coroutines.launch

/**
 * Creates a flow whose [producer] runs in a child coroutine of the collector, and is suspended after each element until
 * the collector has processed it. Elements that the producer emits after the collector has ended are dropped.
 *
 * The standard builders do not fit. In `flow { }` the producer could neither change its context nor outlast a
 * cancellation, and `channelFlow { }` would read ahead, even without a buffer.
 */
@JvmSynthetic
internal fun <T> lockstepFlow(producer: suspend (FlowCollector<T>) -> Unit): Flow<T> =
    flow {
        coroutineScope {
            val caller = coroutineContext.reactor()
            val drop = { element: T -> EnclosingRequest.discard(caller, element, true) }
            val elements = Channel(1, BufferOverflow.SUSPEND, drop)
            val processed = Channel<Unit>(1)
            val producing =
                launch {
                    try {
                        producer { element ->
                            if (elements.trySend(element).isFailure) drop(element)
                            processed.receiveCatching()
                            currentCoroutineContext().ensureActive()
                        }
                        elements.close(null)
                    } catch (failure: Throwable) {
                        // If this child coroutine failed instead of closing the channel, it would cancel the collector
                        // inside emit, where the `catch` operator does not handle the failure.
                        if (isActive) elements.close(failure) else throw failure
                    }
                }
            try {
                for (element in elements) {
                    emit(element)
                    processed.send(Unit)
                }
            } finally {
                producing.cancel(null)
                elements.cancel(null)
                processed.close(null)
            }
        }
    }
