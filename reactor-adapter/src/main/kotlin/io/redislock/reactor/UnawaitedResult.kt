package io.redislock.reactor

import io.redislock.reactor.internal.work.UnfinishedResultWarning
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.SharedFlow

/**
 * Call this after the block's child coroutines have ended, so that the `Deferred` of a child is complete. A
 * `SharedFlow` causes no warning, because collecting it starts no work.
 *
 * @param block the application's own lambda, whose class identifies the place in the code for the warning
 */
@JvmSynthetic
internal fun warnIfUnawaited(result: Any?, block: Any, lock: RedisLock) {
    val unawaited =
        when (result) {
            is Flow<*> -> result !is SharedFlow<*>
            is Deferred<*> -> !result.isCompleted
            else -> UnfinishedResultWarning.isUnfinished(result)
        }
    if (unawaited) {
        UnfinishedResultWarning.warnForSuspendingBlock(block, lock.key())
    }
}
