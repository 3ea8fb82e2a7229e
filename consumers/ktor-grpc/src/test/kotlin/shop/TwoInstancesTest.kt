package shop

import io.lettuce.core.RedisClient
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension

/** A deployment: the leader, on Netty, gets a SIGTERM during a batch and a long payment. The other runs on CIO. */
class TwoInstancesTest {

    private val client = RedisClient.create(redis.url)
    private val commands = client.connect().sync()
    private val longPayment = RecordingShop.slowOrder()

    @AfterEach
    fun disconnect() = client.shutdown()

    @Test
    fun sigtermUnderLoadRepeatsNothingAndHandsOverTheLead() = ServiceProcess("Netty", redis.url).use { leaving ->
        awaitThat("the first instance leads") { "Netty ends" in recorded(RecordingShop.BATCHES) }
        ServiceProcess("CIO", redis.url).use { staying ->
            awaitThat("both are healthy") { health(leaving) == 200 && health(staying) == 200 }
            PaymentLoad(listOf(leaving, staying)).use { load ->
                awaitMorePayments(load)
                shutDownTheLeader(leaving, staying, load)
                awaitMorePayments(load)
                awaitThat("the job goes on") { runs().size >= 5 && runs().last().startsWith("CIO") }
                load.finish()

                assertThatEachOrderWasChargedOnce(load)
            }
            assertThatTheJobRanOncePerPeriod()
            assertThatNoBatchWasCutOrOverlapped()
            assertThatEachLockHasMeters(staying)
            listOf(leaving, staying).forEach { assertFalse("ERROR shop" in it.printed(), it::printed) }
        }
    }

    private fun shutDownTheLeader(leaving: ServiceProcess, staying: ServiceProcess, load: PaymentLoad) {
        leaving.beginCharge(longPayment) { payOverHttp(leaving.port, longPayment) }
        commands.set(RecordingShop.PAUSE_BATCH, "")
        awaitThat("a batch is running") { commands.get(RecordingShop.PAUSED_BATCH) == "Netty" }

        leaving.sigterm()
        awaitThat("the instance is no longer ready") { health(leaving) == 503 }
        assertEquals("409, retry after 2", payOverHttp(leaving.port, longPayment), "while the balancer catches up")
        awaitThat("it refuses payments") { "503, retry after 2" in load.answers }
        commands.del(RecordingShop.PAUSE_BATCH)

        awaitThat("the other instance leads") { "CIO ends" in recorded(RecordingShop.BATCHES) }
        assertEquals(1, commands.exists("shop:order:$longPayment"), "locks of the long payment at the handover")

        leaving.letBankReply()
        assertTrue(leaving.exitsWithin(60), "still running")
        assertTrue(commands.hexists(RecordingShop.RECEIPTS, longPayment), "the long payment was cut off")
        for (line in listOf("Leading outbox", "No longer leading outbox", "Closing waits")) {
            assertTrue(line in leaving.printed(), leaving::printed)
        }
        awaitThat("a retry gets the receipt") { payOverHttp(staying.port, longPayment) == "receipt" }
    }

    private fun assertThatEachOrderWasChargedOnce(load: PaymentLoad) {
        val charges = recorded(RecordingShop.CHARGES).groupingBy { it }.eachCount()
        assertEquals(emptyMap<String, Int>(), charges.filterValues { it > 1 }, "orders that were charged again")
        assertEquals(load.paid + longPayment, charges.keys)
        assertEquals(emptySet<String>(), load.answers - setOf("receipt", "409, retry after 2", "503, retry after 2"))
        assertTrue(recorded(RecordingShop.CALLS_AT_ONCE).all { it.toInt() <= 3 }, "more than three calls at once")
    }

    /** A run can begin late in its period on a busy machine, so only the periods between two runs count. */
    private fun assertThatTheJobRanOncePerPeriod() {
        val starts = runs().map { it.substringAfter(' ').toLong() }
        for (first in starts.indices) {
            for (last in first + 2..starts.lastIndex) {
                val periodsBetween = ServiceProcess.PERIOD * (last - first - 1)
                assertTrue(starts[last] - starts[first] >= periodsBetween.inWholeMilliseconds) { "runs: ${runs()}" }
            }
        }
    }

    private fun assertThatNoBatchWasCutOrOverlapped() {
        val batches = recorded(RecordingShop.BATCHES).joinToString("") { "$it," }
        assertTrue(batches.matches(Regex("(Netty begins,Netty ends,)+(CIO begins,CIO ends,)+(CIO begins,)?")), batches)
    }

    private fun assertThatEachLockHasMeters(instance: ServiceProcess) {
        val meters = getOverHttp(instance.port, "/metrics").body()
        for (name in listOf("order", "bank", "invoices", "leader")) {
            val acquired = Regex("""redislock_acquire_seconds_count\{lock="$name",outcome="acquired"} [1-9]""")
            assertTrue(acquired in meters, meters)
        }
        assertTrue("process_start_time_seconds" in meters, meters)
    }

    private fun awaitMorePayments(load: PaymentLoad) {
        val before = load.paid.size
        awaitThat("more orders are paid") { load.paid.size >= before + 30 }
    }

    private fun health(instance: ServiceProcess) = getOverHttp(instance.port, "/health").statusCode()

    private fun runs() = recorded(RecordingShop.RUNS)

    private fun recorded(list: String): List<String> = commands.lrange(list, 0, -1)

    companion object {
        @JvmField
        @RegisterExtension
        val redis = TestRedis()
    }
}
