package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.whileLeaderAndAwait
import jakarta.annotation.PreDestroy
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.cancel
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.launch
import org.slf4j.LoggerFactory
import org.springframework.boot.ApplicationArguments
import org.springframework.boot.ApplicationRunner
import org.springframework.stereotype.Component

fun interface Outbox {
    suspend fun sendBatch()
}

// snippet: kotlin-leader
@Component
class OutboxRelay(private val locks: ReactiveRedisLocks, private val outbox: Outbox) : ApplicationRunner {
    private val log = LoggerFactory.getLogger(javaClass)
    private val scope = CoroutineScope(Dispatchers.Default)

    override fun run(args: ApplicationArguments) {
        scope.launch {
            locks.whileLeaderAndAwait("outbox", locks.defaults().name("leader")) {
                while (true) {
                    try {
                        outbox.sendBatch()
                    } catch (e: Exception) {
                        ensureActive() // throws if the term has ended
                        log.error("Batch failed", e)
                    }
                    delay(1.seconds)
                }
            }
        }
    }

    @PreDestroy
    fun stop() = scope.cancel()
}
// end
