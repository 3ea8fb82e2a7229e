package io.redislock.reactor

import io.redislock.LockLoss
import java.time.Duration
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow

/**
 * The variant of [RedisLock.current] for coroutines: the lock that this coroutine runs under, the innermost of several.
 * `null` outside work under a lock, and once that work has ended.
 */
public suspend fun currentRedisLock(): RedisLock? = RedisLock.current(currentCoroutineContext().reactor()).orElse(null)

/**
 * The variant of [RedisLock.extend] for coroutines: makes the lease last at least this long from now. `false` when the
 * lock is no longer held. Cancelling does not stop the extension.
 *
 * @throws io.redislock.LockUnavailableException when Redis did not answer; the lease then lasts as long as before
 */
public suspend fun RedisLock.extendAndAwait(expiry: Duration): Boolean = extend(expiry).awaitValue() == true

/**
 * The variant of [RedisLock.release] for coroutines: whether the server confirmed the release, even if a minimum hold
 * keeps the key. Never fails, and releasing again gives the first outcome. It fits `finally`, because a cancelled
 * coroutine sends it and waits for the answer too, for one command timeout at most.
 */
public suspend fun RedisLock.releaseAndAwait(): Boolean = release().awaitDespiteCancel() == true

/** Waits until the lock is lost, and returns why; `null` when it was released instead. See [RedisLock.lost]. */
public suspend fun RedisLock.awaitLost(): LockLoss? = lost().awaitValue()

/** [RedisLock.lost] as a flow: the reason when the lock is lost, and nothing when it is released instead. */
public fun RedisLock.lostAsFlow(): Flow<LockLoss> = flow { awaitLost()?.let { loss -> emit(loss) } }
