package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.whileLeaderAndAwait
import io.redislock.reactor.withLockAndAwait
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Job
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.launch
import org.slf4j.LoggerFactory
import org.springframework.context.SmartLifecycle
import org.springframework.stereotype.Component

fun interface Outbox {
    suspend fun sendBatch()
}

// snippet: kotlin-leader
@Component
class OutboxRelay(private val locks: ReactiveRedisLocks, private val outbox: Outbox) : SmartLifecycle {
    private val log = LoggerFactory.getLogger(javaClass)
    private val leader = locks.defaults().name("leader")

    @Volatile private var candidacy: Job? = null

    override fun start() {
        candidacy = CoroutineScope(Dispatchers.Default).launch {
            locks.whileLeaderAndAwait("outbox", leader) {
                while (true) {
                    try {
                        locks.withLockAndAwait("outbox", leader.reentrant().finishOnCancel()) { outbox.sendBatch() }
                    } catch (e: Exception) {
                        ensureActive() // throws if the term has ended
                        log.error("Batch failed", e)
                    }
                    delay(1.seconds)
                }
            }
        }
    }

    override fun stop() {
        candidacy?.cancel()
    }

    override fun isRunning() = candidacy?.isActive == true
}
// end
