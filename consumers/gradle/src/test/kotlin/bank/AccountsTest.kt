package bank

import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.assertThrows
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.boot.test.context.SpringBootTest
import org.springframework.test.annotation.DirtiesContext
import org.springframework.test.context.DynamicPropertyRegistry
import org.springframework.test.context.DynamicPropertySource
import redis.embedded.RedisServer
import redis.embedded.ports.EphemeralPortProvider

/** On a real Redis and database. The long timeouts are for a busy machine. */
@SpringBootTest(
    "redislock.expiry=1m",
    "redislock.command-timeout=1m",
    "redislock.wait-at-most=2m",
)
@DirtiesContext
class AccountsTest @Autowired constructor(private val accounts: Accounts, private val ledger: Ledger) {
    @Test
    fun concurrentDepositsAndOppositeTransfersLoseNoUpdate() {
        runBlocking(Dispatchers.Default) {
            accounts.deposit("a", 100)
            accounts.deposit("b", 100)
            repeat(20) {
                launch { accounts.transfer("a", "b", 3) }
                launch { accounts.transfer("b", "a", 1) }
                launch { accounts.deposit("b", 5) }
            }
        }

        assertEquals(60, balance("a"))
        assertEquals(240, balance("b"))
    }

    @Test
    fun failedTransferRollsBackAndReleasesItsLocks() {
        assertThrows<IllegalStateException> { runBlocking { accounts.transfer("empty", "c", 10) } }
        runBlocking { accounts.deposit("c", 1) }

        assertEquals(1, balance("c"))
    }

    private fun balance(id: String): Long = runBlocking { ledger.balance(id) }

    companion object {
        private val redis = RedisServer(EphemeralPortProvider().next())

        @JvmStatic
        @DynamicPropertySource
        fun startRedis(properties: DynamicPropertyRegistry) {
            redis.start()
            properties.add("redislock.connection.url") { "redis://localhost:${redis.ports().first()}" }
        }

        @JvmStatic
        @AfterAll
        fun stopRedis() {
            redis.stop()
        }
    }
}
