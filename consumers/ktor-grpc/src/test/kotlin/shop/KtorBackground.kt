package shop

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.holdAtLeast
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.waitAtMost
import io.redislock.reactor.whileLeaderAndAwait
import io.redislock.reactor.withLockAndAwait
import kotlin.time.Duration
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive

// snippet: ktor-job
suspend fun ReactiveRedisLocks.runEvery(period: Duration, key: String, job: suspend () -> Unit) {
    val options = defaults().name(key).waitAtMost(Duration.INFINITE).holdAtLeast(period).finishOnCancel()
    repeatForever(key) { withLockAndAwait(key, options) { job() } }
}

suspend fun repeatForever(what: String, lockCall: suspend () -> Unit) {
    while (true) {
        try {
            lockCall()
        } catch (e: Exception) {
            currentCoroutineContext().ensureActive()
            if (!e.isLockUnavailable) logger.error("$what failed", e) // the library logs outages
        }
        delay(1.seconds)
    }
}
// end

// snippet: ktor-leader
suspend fun ReactiveRedisLocks.runAsLeader(key: String, batch: suspend () -> Unit) {
    val options = defaults().name("leader")
    whileLeaderAndAwait(key, options) {
        logger.info("Leading $key")
        try {
            repeatForever(key) { withLockAndAwait(key, options.reentrant().finishOnCancel()) { batch() } }
        } finally {
            logger.info("No longer leading $key")
        }
    }
}
// end
