package io.redislock.reactor

import io.redislock.LockOptions
import kotlin.time.Duration
import kotlin.time.Duration.Companion.days
import kotlin.time.toJavaDuration

/**
 * Returns a copy with this [LockOptions.expiry], the time for which the key lives unless it is renewed or released.
 * Fractions of a millisecond are cut off. A handle whose call names an expiry is a fixed lease.
 *
 * @throws IllegalArgumentException if [expiry] is under 3 ms, over 292 years or infinite
 */
public fun LockOptions.expiry(expiry: Duration): LockOptions = expiry(finite("expiry", expiry))

/**
 * Returns a copy that tries a busy lock again up to [maxRetries] times, first after [retryDelay]. See
 * [LockOptions.retry].
 *
 * @throws IllegalArgumentException if [maxRetries] is negative, or [retryDelay] is not positive, over 292 years or
 *   infinite
 */
public fun LockOptions.retry(maxRetries: Long, retryDelay: Duration): LockOptions =
    retry(maxRetries, finite("retryDelay", retryDelay))

/**
 * Returns a copy with this [LockOptions.maxRetryDelay], the longest delay between attempts.
 *
 * @throws IllegalArgumentException if [maxRetryDelay] is not positive, over 292 years or infinite
 */
public fun LockOptions.maxRetryDelay(maxRetryDelay: Duration): LockOptions =
    maxRetryDelay(finite("maxRetryDelay", maxRetryDelay))

/**
 * Returns a copy with this [LockOptions.waitAtMost], the longest wait for a busy lock. Zero means a single attempt.
 *
 * [Duration.INFINITE] means no time limit, and reads back as 100 years. The wait still ends if the lock is unavailable,
 * or if the retries are limited and run out.
 *
 * @throws IllegalArgumentException if [waitAtMost] is negative
 */
public fun LockOptions.waitAtMost(waitAtMost: Duration): LockOptions = waitAtMost(limit(waitAtMost))

/**
 * Returns a copy with this [LockOptions.commandTimeout], the longest wait for each reply from Redis.
 *
 * @throws IllegalArgumentException if [commandTimeout] is not positive, over 292 years or infinite
 */
public fun LockOptions.commandTimeout(commandTimeout: Duration): LockOptions =
    commandTimeout(finite("commandTimeout", commandTimeout))

/**
 * Returns a copy that renews the lease for up to [maxHold], after which the lock is lost. See [LockOptions.autoRenew].
 *
 * [Duration.INFINITE] means no limit, and reads back as 100 years. The lock of a crashed holder still expires as usual.
 * With [LockOptions.fenced], however, Redis keeps the key's last token for twice the maximum hold, so choose a finite
 * one if you fence many different keys.
 *
 * @throws IllegalArgumentException if [maxHold] is not positive, or is finite and over 292 years
 */
public fun LockOptions.autoRenew(maxHold: Duration): LockOptions = autoRenew(limit(maxHold))

/**
 * Returns a copy that keeps others out for at least this long after the acquisition. See [LockOptions.holdAtLeast].
 *
 * @throws IllegalArgumentException if [holdAtLeast] is negative, over 292 years or infinite
 */
public fun LockOptions.holdAtLeast(holdAtLeast: Duration): LockOptions = holdAtLeast(finite("holdAtLeast", holdAtLeast))

/**
 * Returns a copy that keeps others out for this long after the release. See [LockOptions.holdAfter].
 *
 * @throws IllegalArgumentException if [holdAfter] is negative, over 292 years or infinite
 */
public fun LockOptions.holdAfter(holdAfter: Duration): LockOptions = holdAfter(finite("holdAfter", holdAfter))

/** The options have no value for "no limit". A leader's wait and hold stand for it with the same hundred years. */
private fun limit(duration: Duration): java.time.Duration =
    (if (duration == Duration.INFINITE) 36_500.days else duration).toJavaDuration()

private fun finite(argument: String, duration: Duration): java.time.Duration {
    require(duration.isFinite()) {
        "$argument must be finite: $duration. Only waitAtMost and autoRenew accept Duration.INFINITE"
    }
    return duration.toJavaDuration()
}
