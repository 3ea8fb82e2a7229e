package io.redislock.reactor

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
 * A flow whose [producer] runs in a child of the collector, and takes turns with it. In `flow { }` the producer could
 * neither change its context nor outlast a cancel; `channelFlow { }` would read ahead, even without a buffer.
 * What a producer emits after the collector has left is dropped.
 */
@JvmSynthetic
internal fun <T> lockstepFlow(producer: suspend (FlowCollector<T>) -> Unit): Flow<T> =
    flow {
        coroutineScope {
            val elements = Channel<T>(1)
            val processed = Channel<Unit>(1)
            val producing =
                launch {
                    try {
                        producer { element ->
                            elements.trySend(element)
                            processed.receiveCatching()
                            currentCoroutineContext().ensureActive()
                        }
                        elements.close(null)
                    } catch (failure: Throwable) {
                        // A failing child would cancel the collector within emit, where `catch` does not handle it.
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
                processed.close(null)
            }
        }
    }
