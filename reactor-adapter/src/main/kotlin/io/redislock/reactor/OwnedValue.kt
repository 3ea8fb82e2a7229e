package io.redislock.reactor

import io.redislock.LockNotAcquiredException
import io.redislock.LockUnavailableException
import io.redislock.reactor.internal.kept.Awaiter
import kotlin.coroutines.Continuation
import kotlin.coroutines.CoroutineContext
import kotlin.coroutines.resume
import kotlin.coroutines.resumeWithException
import kotlin.coroutines.suspendCoroutine
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.reactor.ReactorContext
import kotlinx.coroutines.suspendCancellableCoroutine
import kotlinx.coroutines.withContext
import kotlinx.coroutines.yield
import org.reactivestreams.Subscription
import reactor.core.CoreSubscriber
import reactor.core.Disposable
import reactor.core.Disposables
import reactor.core.publisher.Mono
import reactor.util.context.Context

/**
 * Awaits a value that must have an owner, such as a lock; `null` when there is none.
 *
 * The `awaitSingle` of kotlinx-coroutines drops a value that comes while the coroutine is being cancelled: between the
 * signal and the moment at which the dispatcher resumes the coroutine, or before the signal is complete. Here the
 * value has one owner: the coroutine if this function returns, else [discard].
 *
 * ```
 *   value ---- resumed ---------------> returned
 *   value ---- cancelled -------------> CancellationException, discard(value)
 *   cancelled -- value ---------------> CancellationException, discard(value), unless the Mono kept it
 * ```
 *
 * Without a lock, it yields: the outcome may have come at once, and a loop would then keep its thread.
 *
 * @param discard called on any thread with the value and the caller's Reactor context; must neither block nor throw
 */
@JvmSynthetic
internal suspend fun <T : Any> Mono<T>.awaitOwned(discard: (T, Context) -> Unit): T? =
    awaitOrDiscard(discard).also { if (it == null || it == false) yield() }

private suspend fun <T : Any> Mono<T>.awaitOrDiscard(discard: (T, Context) -> Unit): T? {
    val context = currentCoroutineContext().reactor()
    val subscription = Disposables.swap()
    val ownership = Disposables.swap()
    try {
        return suspendCancellableCoroutine { continuation ->
            continuation.invokeOnCancellation {
                subscription.dispose()
                ownership.dispose()
            }
            val subscriber = Resuming<T>(continuation, subscription) { ownership.update { discard(it, context) } }
            contextWrite(context).subscribeWith(subscriber)
        }
    } catch (failure: Throwable) { // such as a LinkageError after the subscription
        ownership.dispose()
        if (failure is LockUnavailableException || failure is LockNotAcquiredException) yield()
        throw failure
    }
}

/**
 * Awaits a value that needs no owner. The `awaitSingle` of kotlinx-coroutines would do, except at its first use: that
 * reads a service file, possibly on an event loop, and if BlockHound forbids it there, it never works again.
 */
@JvmSynthetic
internal suspend fun <T : Any> Mono<T>.awaitValue(): T? = awaitOrDiscard { _, _ -> }

/** As [awaitValue], but a cancelled coroutine subscribes and waits too. */
@JvmSynthetic
internal suspend fun <T : Any> Mono<T>.awaitDespiteCancel(): T? =
    try {
        suspendCoroutine { waiting ->
            contextWrite(waiting.context.reactor()).subscribeWith(Resuming<T>(waiting, Disposables.swap()) {})
        }
    } catch (refusal: LockUnavailableException) {
        withContext(NonCancellable) { yield() }
        throw refusal
    }

/**
 * Calls nothing of kotlinx-coroutines. Reactor passes a `LinkageError` in a signal to no subscriber, so the coroutine
 * would wait for ever.
 */
private class Resuming<T : Any>(
    private val continuation: Continuation<T?>,
    private val upstream: Disposable.Swap,
    private val beforeResume: (T) -> Unit,
) : CoreSubscriber<T>, Awaiter.Coroutine {

    private var valued = false

    override fun onSubscribe(subscription: Subscription) {
        upstream.update { subscription.cancel() }
        subscription.request(Long.MAX_VALUE)
    }

    /** Resumes here and not in [onComplete], which an operator does not call when it is cancelled in between. */
    override fun onNext(value: T) {
        valued = true
        beforeResume(value)
        continuation.resume(value)
    }

    override fun onError(failure: Throwable) {
        if (!valued) {
            continuation.resumeWithException(failure)
        }
    }

    override fun onComplete() {
        if (!valued) {
            continuation.resume(null)
        }
    }
}

@JvmSynthetic
internal fun CoroutineContext.reactor(): Context = this[ReactorContext]?.context ?: Context.empty()
