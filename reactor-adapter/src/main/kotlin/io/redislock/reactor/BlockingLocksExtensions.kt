package io.redislock.reactor

import io.redislock.LockOptions

/**
 * Runs [block] on this thread while holding the lock of [key]. It returns and throws as [BlockingLocks.withLock] does,
 * but needs no type arguments. It blocks the thread, so use [withLockAndAwait] in a coroutine.
 *
 * ```
 * val receipt = blocking.locked("order:$id") { payments.charge(id) }
 * ```
 */
public inline fun <T> BlockingLocks.locked(
    key: String,
    options: LockOptions = defaults(),
    crossinline block: (RedisLock) -> T,
): T = withLock<T, Throwable>(key, options) { block(it) }

/**
 * Runs [block] on this thread while holding the locks of all [keys]. It returns and throws as [BlockingLocks.withLocks]
 * does, but needs no type arguments.
 */
public inline fun <T> BlockingLocks.locked(
    keys: Collection<String>,
    options: LockOptions = defaults(),
    crossinline block: (Map<String, RedisLock>) -> T,
): T = withLocks<T, Throwable>(keys, options) { block(it) }
