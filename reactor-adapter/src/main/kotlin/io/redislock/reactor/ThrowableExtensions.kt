package io.redislock.reactor

import io.redislock.RedisLockException

/**
 * Whether this is the error of a call whose lock stayed busy, so that its work never began. It is `false` for a busy
 * lock inside the work, which is why it is safer than catching `LockNotAcquiredException`.
 *
 * Like [RedisLockException.busy], it describes one lock call: if a `try` contains several, earlier work may have run.
 * It does not look at the causes of an exception.
 */
public val Throwable.isLockBusy: Boolean
    get() = RedisLockException.busy().test(this)

/**
 * Whether this is the error of a call whose lock was unavailable, so that its work never began and the call can be
 * repeated. That includes shutdown and overload, and another caller may hold the lock. It is `false` for a lost lock,
 * and for an unavailable lock inside the work.
 *
 * ```
 * locks.withLockAsFlow("feed") { events() }
 *     .retry(60) { failure -> failure.isLockUnavailable.also { if (it) delay(1.seconds) } }
 * ```
 *
 * This is [RedisLockException.unavailable] for Kotlin, and the limits of [isLockBusy] apply.
 */
public val Throwable.isLockUnavailable: Boolean
    get() = RedisLockException.unavailable().test(this)
