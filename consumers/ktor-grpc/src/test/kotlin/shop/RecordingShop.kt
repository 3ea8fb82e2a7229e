package shop

import io.lettuce.core.RedisClient
import java.util.UUID
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.delay
import kotlinx.coroutines.future.await
import kotlinx.coroutines.withContext

/**
 * The shop of a [ServiceProcess]. It records its work in Redis, where all instances and the test can see it. Its bank
 * ignores the idempotency key, so only the locks can prevent a second charge.
 */
class RecordingShop(private val instance: String, redisUrl: String) : Shop {

    private val redis = RedisClient.create(redisUrl).connect().async()

    override suspend fun findReceipt(order: UUID): String? = redis.hget(RECEIPTS, "$order").await()

    override suspend fun charge(order: UUID, idempotencyKey: String): String {
        redis.rpush(CHARGES, "$order").await()
        redis.rpush(CALLS_AT_ONCE, "${redis.incr("calls").await()}").await()
        if (order.mostSignificantBits == SLOW) {
            println("Charging $order")
            withContext(Dispatchers.IO) { System.`in`.read() }
            println("Paid $order")
        } else {
            delay(20)
        }
        redis.decr("calls").await()
        return "receipt"
    }

    override suspend fun saveReceipt(order: UUID, receipt: String) {
        redis.hset(RECEIPTS, "$order", receipt).await()
    }

    override suspend fun sendInvoices() {
        redis.rpush(RUNS, "$instance ${System.currentTimeMillis()}").await()
    }

    override suspend fun relayBatch() {
        redis.rpush(BATCHES, "$instance begins").await()
        while (redis.exists(PAUSE_BATCH).await() > 0) {
            redis.set(PAUSED_BATCH, instance).await()
            delay(20)
        }
        redis.rpush(BATCHES, "$instance ends").await()
    }

    companion object {
        const val RECEIPTS = "receipts"
        const val CHARGES = "charges"
        const val CALLS_AT_ONCE = "calls-at-once"
        const val RUNS = "runs"
        const val BATCHES = "batches"

        /** While this key exists, a batch does not end, and writes its instance to [PAUSED_BATCH]. */
        const val PAUSE_BATCH = "pause-batch"
        const val PAUSED_BATCH = "paused-batch"

        private const val SLOW = 0L

        /** Returns an order whose charge lasts until the standard input is closed. */
        fun slowOrder(): String = UUID(SLOW, UUID.randomUUID().leastSignificantBits).toString()
    }
}
