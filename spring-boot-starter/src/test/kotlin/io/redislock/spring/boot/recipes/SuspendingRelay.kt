package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.Leader
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.withTimeout

internal class SuspendingRelay(private val locks: ReactiveRedisLocks, private val feed: Feed) {
    class Change(val position: Long)

    interface Feed {
        suspend fun loadCheckpoint(): Long

        fun changesAfter(position: Long): Flow<Change>

        suspend fun publish(change: Change)

        suspend fun saveCheckpoint(position: Long)
    }

    // snippet: kotlin-leader
    @Leader("relay")
    suspend fun relay() {
        val checkpoint = withTimeout(10.seconds) { feed.loadCheckpoint() }
        feed.changesAfter(checkpoint).collect { change ->
            locks.withLockAndAwait("relay", locks.defaults().reentrant().finishOnCancel()) {
                withTimeout(15.seconds) {
                    feed.publish(change)
                    feed.saveCheckpoint(change.position)
                }
            }
        }
    }
    // end
}
