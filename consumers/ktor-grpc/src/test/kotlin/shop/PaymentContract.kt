package shop

import io.lettuce.core.RedisClient
import io.redislock.LockOptions
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension

/** What every recipe's handler must do. The arguments are its answers, as [pay] returns them. */
abstract class PaymentContract(
    private val busy: String,
    private val unavailable: String,
    private val failed: String,
    private val invalid: String,
) {

    private val client = RedisClient.create(redis.url)

    @Volatile
    private var afterCharge: suspend () -> Unit = {}

    protected val locks: ReactiveRedisLocks = ReactiveRedisLocks.builder(client).defaults(PATIENT).build()
    protected val id = UUID.randomUUID().toString()
    protected val bank = Bank()
    protected val shop = FakeShop { order, _ -> charge("$order").also { afterCharge() } }

    protected abstract suspend fun charge(id: String): String

    protected abstract fun pay(id: String = this.id): String

    /** Sends a payment on a connection of its own, which the result closes. */
    protected abstract fun beginPayment(): AutoCloseable

    protected abstract fun isHandlerCancelled(): Boolean

    protected abstract fun stopServers()

    @AfterEach
    fun stop() {
        bank.firstReply.complete(Unit)
        locks.close().block()
        stopServers()
        client.shutdown()
    }

    @Test
    fun clientThatDisconnectsAndRetriesIsChargedOnce() {
        beginPayment().use { awaitThat("the bank has charged") { bank.charges.get() == 1 } }

        assertThatRetriesGetTheFirstReceipt()
    }

    @Test
    fun busyLockInvitesARetry() {
        val answer = runBlocking { locks.withLockAndAwait("order:$id") { pay() } }

        assertEquals(busy, answer)
        assertEquals(0, bank.charges.get())
    }

    @Test
    fun unavailableLockInvitesARetry() {
        locks.close().block()

        assertEquals(unavailable, pay())
        assertEquals(0, bank.charges.get())
    }

    @Test
    fun lostLockInvitesNoRetry() {
        val answer = CompletableFuture.supplyAsync { pay() }
        awaitThat("the bank has charged") { bank.charges.get() == 1 }

        client.connect().use { assertEquals(1, it.sync().del("order:$id")) }
        bank.firstReply.complete(Unit)

        assertEquals(failed, answer.get())
    }

    @Test
    fun busyLockInsideTheWorkInvitesNoRetry() {
        bank.firstReply.complete(Unit)
        afterCharge = { locks.withLockAndAwait("ledger", locks.defaults().noWait()) {} }

        val answer = runBlocking { locks.withLockAndAwait("ledger") { pay() } }

        assertEquals(failed, answer)
        assertEquals(1, bank.charges.get())
    }

    @Test
    fun unavailableLockInsideTheWorkInvitesNoRetry() {
        val closed = ReactiveRedisLocks.builder(client).build().apply { close().block() }
        bank.firstReply.complete(Unit)
        afterCharge = { closed.withLockAndAwait("ledger") {} }

        assertEquals(failed, pay())
        assertEquals(1, bank.charges.get())
    }

    @Test
    fun timeoutInsideTheWorkInvitesNoRetry() {
        bank.firstReply.complete(Unit)
        afterCharge = { withTimeout(1) { awaitCancellation() } }

        assertEquals(failed, pay())
        assertEquals(1, bank.charges.get())
    }

    @Test
    fun idWithALineBreakNeverReachesTheLog() {
        bank.firstReply.complete(Unit)
        afterCharge = { error("The reply is unreadable") }

        val log = logOf {
            assertEquals(failed, pay())
            assertEquals(invalid, pay("4\nFORGED"))
        }

        assertTrue(id in log, log)
        assertFalse("FORGED" in log, log)
        assertEquals(1, bank.charges.get())
    }

    @Test
    fun anotherSpellingOfTheIdTakesTheSameLock() {
        bank.firstReply.complete(Unit)

        assertEquals(busy, runBlocking { locks.withLockAndAwait("order:$id") { pay(id.uppercase()) } })
    }

    protected fun assertThatRetriesGetTheFirstReceipt() {
        awaitThat("the handler is cancelled") { isHandlerCancelled() }
        val whileBankIsSilent = pay()

        bank.firstReply.complete(Unit)
        awaitThat("the lock is free") { pay() != busy }

        assertEquals(1, bank.charges.get(), "charges")
        assertEquals(busy, whileBankIsSilent)
        assertEquals("receipt 1", pay())
    }

    companion object {
        @JvmField
        @RegisterExtension
        val redis = TestRedis()

        /** For a machine that is busy with other work. */
        private val PATIENT = LockOptions.defaults().expiry(Duration.ofMinutes(1)).commandTimeout(Duration.ofMinutes(1))
    }
}
