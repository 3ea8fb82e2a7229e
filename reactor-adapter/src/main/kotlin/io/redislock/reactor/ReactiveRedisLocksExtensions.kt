package io.redislock.reactor

import io.redislock.LockInfo
import io.redislock.LockNotAcquiredException
import io.redislock.LockOptions
import io.redislock.reactor.internal.composed.LeaderElection
import io.redislock.reactor.internal.composed.MultiKeyAcquisition
import io.redislock.reactor.internal.flight.detachedMono
import io.redislock.reactor.internal.work.SingleLockGuard
import io.redislock.reactor.internal.work.WorkProtocol
import io.redislock.reactor.internal.work.WorkScope
import io.redislock.reactor.internal.work.checkResult
import java.time.Duration
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.emitAll
import kotlinx.coroutines.flow.flow
import reactor.core.publisher.Mono

/**
 * Runs [block] while holding the lock, with the default options of these locks. See the other [withLockAndAwait].
 */
public suspend fun <T> ReactiveRedisLocks.withLockAndAwait(
    key: String,
    block: suspend CoroutineScope.(RedisLock) -> T,
): T = withLockAndAwait(key, defaults(), block)

/**
 * Runs [block] while holding the lock, and returns its result once [RedisLock.release] has emitted. The variant of
 * [ReactiveRedisLocks.withLock] for coroutines.
 *
 * The lease is renewed while the block runs, for an hour at most: see [LockOptions.autoRenew].
 *
 * The block runs in a scope of its own, a child of the caller's, in the caller's context: its dispatcher, its elements,
 * its Reactor context. The block ends when all coroutines that it launched there have ended, clean-up included, and the
 * release begins after that, also when the locks are closed. A `doFinally` of a `Mono` that the block awaits
 * is no part of it, and may run later. A caller that is cancelled during the release gets the result all the same.
 * Under `Dispatchers.Unconfined`, as in suspending handlers of Spring WebFlux, the block begins on the thread of the
 * signal, mostly Lettuce's event loop, where it must not block.
 *
 * If the block returns a future or a `Deferred`, the release waits for it, even after a cancel, and warns after one
 * expiry. To await it outside the lock, return it inside another object. If the block returns a publisher or a cold
 * `Flow`, which would run without the lock, this function throws `IllegalStateException`.
 *
 * An exception of the block is thrown as it is, also if the release has a problem. An exception of a child cancels the
 * other children. Cancelling the caller, or a `withTimeout` around this call, ends the wait for the lock, or cancels
 * the block and then releases the lock. With [LockOptions.finishOnCancel] a block that has begun runs to its end
 * instead; its exception is logged, and this function throws `CancellationException` after the release.
 *
 * When the lock is lost, the block is cancelled, and once it has ended `LockLostException` is thrown. The same when the
 * block has succeeded and the release then finds that the key was gone or another owner's before its time. A block that
 * ignores its cancellation runs on: check [RedisLock.isAcquired] before a step that matters.
 *
 * A lock inside the block throws the same classes as this call, so test [isLockBusy] and [isLockUnavailable], which are
 * true only if the block was not called.
 *
 * @throws LockNotAcquiredException when the lock stayed busy
 * @throws io.redislock.LockUnavailableException when Redis failed or did not answer, too many calls were pending, or
 * the locks were closed
 * @throws io.redislock.LockLostException when the lock was lost
 */
public suspend fun <T> ReactiveRedisLocks.withLockAndAwait(
    key: String,
    options: LockOptions,
    block: suspend CoroutineScope.(RedisLock) -> T,
): T = acquireOrFail(key, options.aroundWork()).thenLocked(options, stream = false, block)

/**
 * As [withLockAndAwait], but returns `null` when the lock stayed busy and [block] was not called. A busy lock inside
 * the block still throws, and so does a lock that is unavailable.
 */
public suspend fun <T> ReactiveRedisLocks.withLockOrNull(
    key: String,
    options: LockOptions = defaults(),
    block: suspend CoroutineScope.(RedisLock) -> T,
): T? =
    try {
        withLockAndAwait(key, options, block)
    } catch (failure: LockNotAcquiredException) {
        if (failure.isLockBusy) null else throw failure
    }

/** As the other [withLockAsFlow] with the default options of these locks. */
public fun <T> ReactiveRedisLocks.withLockAsFlow(key: String, block: suspend (RedisLock) -> Flow<T>): Flow<T> =
    withLockAsFlow(key, defaults(), block)

/**
 * Emits the elements of the flow that [block] returns, `null` included, while holding the lock. The variant of
 * [ReactiveRedisLocks.withLockMany] for coroutines.
 *
 * Each collection acquires the lock and runs the flow in the collector's context, without reading ahead. It ends after
 * the flow's `finally` blocks and the release. Errors, renewal, loss and cancellation are those of [withLockAndAwait];
 * a collector that fails or stops early, as `first` does, counts as a cancel. With [LockOptions.finishOnCancel] the
 * remaining elements are then produced and dropped.
 *
 * The collector is not part of the work: it learns of a lost lock when it asks for the next element.
 */
public fun <T> ReactiveRedisLocks.withLockAsFlow(
    key: String,
    options: LockOptions,
    block: suspend (RedisLock) -> Flow<T>,
): Flow<T> = lockstepFlow { collector ->
    acquireOrFail(key, options.aroundWork())
        .thenLocked(options, stream = true) { lock -> block(lock).collect(collector) }
}

/** As the other [withLocksAndAwait] with the default options of these locks. */
public suspend fun <T> ReactiveRedisLocks.withLocksAndAwait(
    keys: Collection<String>,
    block: suspend CoroutineScope.(Map<String, RedisLock>) -> T,
): T = withLocksAndAwait(keys, defaults(), block)

/**
 * Runs [block] with the lock of each key while holding all of them. The variant of [ReactiveRedisLocks.withLocks] for
 * coroutines: the keys may be in any order, and share one wait budget.
 *
 * Context, errors and cancellation are those of [withLockAndAwait]. Losing one lock cancels the block. Every outcome
 * releases all keys, also a cancel while some are still awaited.
 */
public suspend fun <T> ReactiveRedisLocks.withLocksAndAwait(
    keys: Collection<String>,
    options: LockOptions,
    block: suspend CoroutineScope.(Map<String, RedisLock>) -> T,
): T = MultiKeyAcquisition.acquireOrFail(this, keys, options.aroundWork())
    .thenLocked(options, stream = false) { all -> block(MultiKeyAcquisition.locksByKey(all)) }

/**
 * As [withLocksAndAwait], but returns `null` when one of the locks stayed busy. Then [block] was not called, and the
 * other keys are released. A busy lock inside the block still throws, and so does a lock that is unavailable.
 */
public suspend fun <T> ReactiveRedisLocks.withLocksOrNull(
    keys: Collection<String>,
    options: LockOptions = defaults(),
    block: suspend CoroutineScope.(Map<String, RedisLock>) -> T,
): T? =
    try {
        withLocksAndAwait(keys, options, block)
    } catch (failure: LockNotAcquiredException) {
        if (failure.isLockBusy) null else throw failure
    }

/** As the other [withLocksAsFlow] with the default options of these locks. */
public fun <T> ReactiveRedisLocks.withLocksAsFlow(
    keys: Collection<String>,
    block: suspend (Map<String, RedisLock>) -> Flow<T>,
): Flow<T> = withLocksAsFlow(keys, defaults(), block)

/**
 * As [withLockAsFlow] for several keys, which each collection acquires as [withLocksAndAwait] does. The variant of
 * [ReactiveRedisLocks.withLocksMany] for coroutines.
 */
public fun <T> ReactiveRedisLocks.withLocksAsFlow(
    keys: Collection<String>,
    options: LockOptions,
    block: suspend (Map<String, RedisLock>) -> Flow<T>,
): Flow<T> {
    val snapshot = keys.toList()
    return lockstepFlow { collector ->
        MultiKeyAcquisition.acquireOrFail(this, snapshot, options.aroundWork())
            .thenLocked(options, stream = true) { all ->
                block(MultiKeyAcquisition.locksByKey(all)).collect(collector)
            }
    }
}

/** As the other [whileLeaderAndAwait] with the default options of these locks. */
public suspend fun ReactiveRedisLocks.whileLeaderAndAwait(
    key: String,
    block: suspend CoroutineScope.(RedisLock) -> Unit,
): Unit = whileLeaderAndAwait(key, defaults(), block)

/**
 * Runs [block] whenever this caller is the leader for the key. The variant of [ReactiveRedisLocks.whileLeader] for
 * coroutines; see there for the options and fencing tokens.
 *
 * Each term runs the block as [withLockAndAwait] does. A loss cancels it, and the caller stands again once the block
 * and its children have ended. Returns when the block returns or the locks are closed, and throws what the block
 * throws. Cancelling ends the wait, or cancels the block and then releases the lock, even with
 * [LockOptions.finishOnCancel].
 *
 * A `CancellationException` from the block, such as that of a `withTimeout`, ends the candidacy like any other
 * exception. It is also logged as a warning, because `launch` would ignore it.
 */
public suspend fun ReactiveRedisLocks.whileLeaderAndAwait(
    key: String,
    options: LockOptions,
    block: suspend CoroutineScope.(RedisLock) -> Unit,
) {
    var term: LeaderElection.ElectAndLeadCycle? = LeaderElection(this, key, options).firstCycle()
    while (term != null) {
        term = term.serve(block)
    }
}

/** As the other [whileLeaderAsFlow] with the default options of these locks. */
public fun <T> ReactiveRedisLocks.whileLeaderAsFlow(key: String, block: suspend (RedisLock) -> Flow<T>): Flow<T> =
    whileLeaderAsFlow(key, defaults(), block)

/**
 * Emits the elements of the flow that [block] returns for each term, as [withLockAsFlow] does. Each collection is a
 * candidate, and ends as [whileLeaderAndAwait] does. After a loss it stands again when the collector asks for the next
 * element. The collector is not part of the work, so a loss does not cancel it.
 */
public fun <T> ReactiveRedisLocks.whileLeaderAsFlow(
    key: String,
    options: LockOptions,
    block: suspend (RedisLock) -> Flow<T>,
): Flow<T> = flow {
    var term: LeaderElection.ElectAndLeadCycle? = LeaderElection(this@whileLeaderAsFlow, key, options).firstCycle()
    while (term != null) {
        // A flow for each term: a producer that was cancelled within emit is out of step with its collector.
        emitAll(lockstepFlow<T> { collector -> term = term?.serve { block(it).collect(collector) } })
    }
}

/** As the other [singleFlightAndAwait] with the default options of these locks. */
public suspend fun <T> ReactiveRedisLocks.singleFlightAndAwait(
    key: String,
    lookup: suspend () -> T?,
    compute: suspend CoroutineScope.(RedisLock) -> T,
): T = singleFlightAndAwait(key, defaults(), lookup, compute)

/**
 * Returns what [lookup] finds, and has one caller across all processes [compute] the value if that is `null`. The
 * variant of [ReactiveRedisLocks.singleFlight] for coroutines; see there for flights, waiting and errors. The key must
 * identify the value, including its tenant and type.
 *
 * Both functions run in the context of the flight's first caller, with its dispatcher, but not as its children:
 * cancelling a caller affects no other, and a computation that has begun finishes. Only the loss of the flight's lock
 * cancels it. The release waits for the computation and its children. A `null` from it goes to all callers.
 *
 * @throws LockNotAcquiredException when this caller's wait is over and the value is still missing
 * @throws io.redislock.LockUnavailableException when Redis did not answer
 * @throws io.redislock.LockLostException when the flight's lock was lost
 */
public suspend fun <T> ReactiveRedisLocks.singleFlightAndAwait(
    key: String,
    options: LockOptions,
    lookup: suspend () -> T?,
    compute: suspend CoroutineScope.(RedisLock) -> T,
): T {
    val caller = currentCoroutineContext()
    val value =
        singleFlight(key, options, detachedMono(caller) { lookup() }) { lock ->
            detachedMono(caller) {
                WorkProtocol.requireHeld(SingleLockGuard(lock))
                coroutineScope { compute(lock).also { checkResult(it, coroutineContext.reactor()) } }
            }
        }.awaitValue()
    @Suppress("UNCHECKED_CAST") // null only if a computation for this key has returned it
    return value as T
}

/** As the other [acquireAndAwait] with the default options of these locks. */
public suspend fun ReactiveRedisLocks.acquireAndAwait(key: String): RedisLock? = acquire(key).awaitLock()

/**
 * Acquires a lock and returns its handle, or `null` when it stayed busy. The variant of [ReactiveRedisLocks.acquire]
 * for coroutines. The lease is renewed until its release, for an hour at most, unless the call names an expiry.
 *
 * Cancelling ends the wait, and a lock that was acquired for the caller is released. The caller owns a returned lock. A
 * `withTimeout` or a `withContext` around this call alone can drop the result when it is cancelled at that moment. So
 * bound the wait by [LockOptions.waitAtMost], and prefer [withLockAndAwait], which also ends the block when the lock is
 * lost.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer
 */
public suspend fun ReactiveRedisLocks.acquireAndAwait(key: String, options: LockOptions): RedisLock? =
    acquire(key, options).awaitLock()

/** As the other [acquireAndAwait] with these three in place of the defaults of these locks. */
public suspend fun ReactiveRedisLocks.acquireAndAwait(
    key: String,
    expiry: Duration,
    maxRetries: Long,
    retryDelay: Duration,
): RedisLock? = acquire(key, expiry, maxRetries, retryDelay).awaitLock()

/**
 * The variant of [ReactiveRedisLocks.take] for coroutines: whether the key was absent and was taken. When the caller is
 * cancelled, a key that was taken is released again. If these locks wrap others, that is tried only once.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer
 */
public suspend fun ReactiveRedisLocks.takeAndAwait(key: String, value: String, expiry: Duration): Boolean =
    take(key, value, expiry).awaitOwned { taken, context ->
        if (taken) {
            if (this is DefaultReactiveRedisLocks) {
                releaseTaken(key, value, expiry, context)
            } else {
                release(key, value).contextWrite(context).onErrorComplete().subscribe()
            }
        }
    } == true

/**
 * The variant of [ReactiveRedisLocks.release] for coroutines: whether the key held the value and was deleted. It fits
 * `finally`, because a cancelled coroutine sends it and waits for the answer too, for one command timeout at most.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer; in a `finally` it replaces what was thrown
 */
public suspend fun ReactiveRedisLocks.releaseAndAwait(key: String, value: String): Boolean =
    release(key, value).awaitDespiteCancel() == true

/**
 * The variant of [ReactiveRedisLocks.extend] for coroutines: whether the key held the value and its expiry was set.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer
 */
public suspend fun ReactiveRedisLocks.extendAndAwait(key: String, value: String, expiry: Duration): Boolean =
    extend(key, value, expiry).awaitValue() == true

/**
 * The variant of [ReactiveRedisLocks.query] for coroutines: the value that the key holds, `null` when not locked.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer
 */
public suspend fun ReactiveRedisLocks.queryAndAwait(key: String): String? = query(key).awaitValue()

/**
 * The variant of [ReactiveRedisLocks.inspect] for coroutines: who holds the lock, in any process.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer
 */
public suspend fun ReactiveRedisLocks.inspectAndAwait(key: String): LockInfo = checkNotNull(inspect(key).awaitValue())

/** The variant of [ReactiveRedisLocks.revoke] for coroutines: whether this instance held the lock. */
public suspend fun ReactiveRedisLocks.revokeAndAwait(key: String): Boolean = revoke(key).awaitValue() == true

/**
 * The variant of [ReactiveRedisLocks.close] for coroutines. A cancelled coroutine closes and waits too, for the drain
 * and close timeouts at most. Under a lock it returns as soon as that lock is lost, since closing waits for the caller.
 */
public suspend fun ReactiveRedisLocks.closeAndAwait() {
    val ownLoss = WorkScope(currentCoroutineContext().reactor()).enclosingLockLosses().next()
        .switchIfEmpty(Mono.never())
    close().cache().or(ownLoss.then()).awaitDespiteCancel()
}

/**
 * The variant of [ReactiveRedisLocks.Builder.connect] for coroutines. When the caller is cancelled, a connection that
 * is being made is closed.
 */
public suspend fun ReactiveRedisLocks.Builder.connectAndAwait(): ReactiveRedisLocks =
    checkNotNull(connect().awaitOwned { locks, _ -> locks.close().subscribe() }) { "connected or failed" }
