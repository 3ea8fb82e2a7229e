package shop

import io.ktor.client.request.post
import io.ktor.http.HttpStatusCode
import io.ktor.server.testing.testApplication
import io.redislock.LockOptions
import io.redislock.test.InMemoryLocks
import java.util.UUID
import kotlin.time.Duration.Companion.hours
import kotlin.time.Duration.Companion.minutes
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.launch
import kotlinx.coroutines.test.runTest
import kotlinx.coroutines.withTimeoutOrNull
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertNull
import org.junit.jupiter.api.Test

// snippet: ktor-tests
class WithoutRedisTest {
    private val locks = InMemoryLocks(LockOptions.defaults().noWait())

    @Test
    fun busyBankInvitesARetry() = testApplication {
        application { paymentRoutes(locks, FakeShop()) }
        locks.makeBusy("bank")
        assertEquals(HttpStatusCode.ServiceUnavailable, client.post("/orders/${UUID.randomUUID()}/payment").status)
    }

    @Test
    fun jobRunsOncePerPeriod() = runTest {
        val runs = Channel<Unit>(Channel.UNLIMITED)
        backgroundScope.launch { locks.runEvery(1.hours, "invoices") { runs.send(Unit) } }
        runs.receive()
        assertNull(withTimeoutOrNull(1.minutes) { runs.receive() })
        locks.reset() // starts the next period
        runs.receive()
    }
}
// end
