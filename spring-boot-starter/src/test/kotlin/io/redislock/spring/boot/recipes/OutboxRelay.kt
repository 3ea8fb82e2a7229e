package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.Leader
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.delay
import org.springframework.stereotype.Component

fun interface Outbox {
    suspend fun sendBatch()
}

@Component
class OutboxRelay(private val locks: ReactiveRedisLocks, private val outbox: Outbox) {
    @Volatile private var leading = false

    @Leader("outbox")
    suspend fun relay() {
        leading = true
        try {
            while (true) {
                locks.withLockAndAwait("outbox", locks.defaults().reentrant().finishOnCancel()) { outbox.sendBatch() }
                delay(1.seconds)
            }
        } finally {
            leading = false
        }
    }

    fun isLeading() = leading
}
