package io.redislock.spring.boot.recipes

import io.redislock.RedisLockException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.autoRenew
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.reactor.withLocksAndAwait
import io.redislock.spring.boot.Locked
import kotlin.time.Duration.Companion.minutes
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.supervisorScope
import org.springframework.scheduling.annotation.EnableScheduling
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.PostMapping
import org.springframework.web.bind.annotation.RestController

@RestController
internal open class OrderController(private val charge: suspend (String) -> String) {
    private val receipts = HashMap<String, String>()

    // snippet: kotlin-endpoint
    @PostMapping("/orders/{id}/payment")
    @Locked("'order:' + #id", waitAtMost = "0s")
    open suspend fun pay(@PathVariable id: String): String = findReceipt(id) ?: chargeAndSaveReceipt(id)
    // end

    private fun findReceipt(id: String) = receipts[id]

    private suspend fun chargeAndSaveReceipt(id: String) = charge(id).also { receipts[id] = it }
}

@EnableScheduling
internal open class Jobs(private val sendInvoices: suspend () -> Unit) {

    // snippet: kotlin-job
    @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
    @Locked("'invoices'")
    open suspend fun invoices(): Unit = sendInvoices()
    // end
}

internal class Bookings(private val locks: ReactiveRedisLocks, private val write: suspend () -> Unit = {}) {
    private val reserved = HashSet<String>()

    // snippet: kotlin-keys
    suspend fun book(seats: List<String>): Boolean =
        locks.withLocksAndAwait(seats.map { "seat:$it" }) {
            areFree(seats) && reserve(seats)
        }
    // end

    private fun areFree(seats: List<String>) = seats.none(reserved::contains)

    private suspend fun reserve(seats: List<String>) = write().let { reserved.addAll(seats) }
}

@RestController
internal class EventController(private val locks: ReactiveRedisLocks, private val readEvents: () -> Flow<String>) {

    // snippet: kotlin-flow
    @GetMapping("/events", produces = ["text/event-stream"])
    fun events(): Flow<String> =
        locks.withLockAsFlow("events", locks.defaults().autoRenew(10.minutes)) { readEvents() }
    // end
}

internal class Profiles(
    private val locks: ReactiveRedisLocks,
    private val saveRow: suspend (String) -> Unit,
    private val updateIndex: suspend (String) -> Unit,
) {

    // snippet: kotlin-parallel-writes
    suspend fun save(id: String) {
        locks.withLockAndAwait("profile:$id") {
            supervisorScope { listOf(async { saveRow(id) }, async { updateIndex(id) }) }.awaitAll()
        }
    }
    // end
}

// snippet: kotlin-failover
suspend fun <T> retryIfUnavailable(lockCall: suspend () -> T): T {
    repeat(60) {
        try {
            return lockCall()
        } catch (e: RedisLockException) {
            if (!e.isLockUnavailable) throw e
        }
        delay(1.seconds)
    }
    return lockCall()
}
// end
