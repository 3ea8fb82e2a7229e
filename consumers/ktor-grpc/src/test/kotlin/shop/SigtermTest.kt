package shop

import io.lettuce.core.RedisClient
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension
import org.junit.jupiter.api.parallel.Execution
import org.junit.jupiter.api.parallel.ExecutionMode
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource

@Execution(ExecutionMode.CONCURRENT)
class SigtermTest {

    private val client = RedisClient.create(redis.url)
    private val commands = client.connect().sync()

    @AfterEach
    fun disconnect() = client.shutdown()

    @ParameterizedTest
    @ValueSource(strings = ["Netty", "CIO"])
    fun ktorFinishesWorkThatOutlastsItsShutdownTimeout(engine: String) = ServiceProcess(engine, redis.url).use {
        val id = RecordingShop.slowOrder()
        val port = it.port
        it.beginCharge(id) { payOverHttp(port, id) }

        it.sigterm()
        assertFalse(it.exitsWithin(BALANCER_WAIT + LONGER_THAN_KTOR_WAITS), "exited during the work")
        awaitThat("new payments are refused") { payOverHttp(port, newOrder()) == "503, retry after 2" }

        assertThatWorkFinishes(it, id)
    }

    @ParameterizedTest
    @ValueSource(strings = ["Netty", "CIO"])
    fun idleKtorDoesNotWaitForTheDrainTimeout(engine: String) = ServiceProcess(engine, redis.url).use {
        awaitThat("a payment succeeds") { payOverHttp(it.port, newOrder()) == "receipt" }

        it.sigterm()

        assertTrue(it.exitsWithin(BALANCER_WAIT + SHORTER_THAN_THE_DRAIN_TIMEOUT), "still running")
    }

    /** Without a client, the server has no call to wait for, so only the locks keep the JVM alive. */
    @Test
    fun grpcFinishesWorkWhoseClientHasLeft() = ServiceProcess("gRPC", redis.url).use {
        val id = RecordingShop.slowOrder()
        val channel = grpcChannel(it.port)
        try {
            it.beginCharge(id) { payOverGrpc(channel, id) }
        } finally {
            channel.shutdownNow()
        }

        it.sigterm()
        assertFalse(it.exitsWithin(3), "exited during the work")

        assertThatWorkFinishes(it, id)
    }

    private fun assertThatWorkFinishes(service: ServiceProcess, id: String) {
        assertEquals(1, commands.exists("shop:order:$id"), "locks during the work")

        service.letBankReply()

        assertTrue(service.exitsWithin(60), "still running")
        assertTrue("Paid $id" in service.printed(), service::printed)
        assertEquals(0, commands.exists("shop:order:$id"), "locks after the exit")
    }

    companion object {
        /** In seconds. The recipe waits this long before it drains. */
        private const val BALANCER_WAIT = 5L

        /** In seconds. Ktor's default `shutdownTimeout` is 5. */
        private const val LONGER_THAN_KTOR_WAITS = 7L

        /** In seconds. The recipe's drain timeout is 20. */
        private const val SHORTER_THAN_THE_DRAIN_TIMEOUT = 19L

        @JvmField
        @RegisterExtension
        val redis = TestRedis()
    }
}
