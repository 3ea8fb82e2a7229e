package shop

import io.ktor.client.HttpClient
import io.ktor.client.plugins.HttpRequestRetry
import io.ktor.client.request.get
import io.ktor.client.request.post
import io.ktor.http.HttpHeaders
import io.ktor.server.testing.testApplication
import io.micrometer.prometheusmetrics.PrometheusConfig
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry
import io.redislock.LockOptions
import io.redislock.test.InMemoryLocks
import java.util.UUID
import java.util.concurrent.CopyOnWriteArrayList
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.withTimeout
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource

/** What the routes add to [PaymentContract]: the bank's permits, the idempotency key and the health check. */
class KtorRoutesTest {

    private val locks = InMemoryLocks(LockOptions.defaults().noWait())
    private val id = newOrder()

    /** The idempotency key of each call. A bank charges once for each distinct key. */
    private val keys = CopyOnWriteArrayList<String>()

    @Test
    fun fourthPaymentIsInvitedToRetryUntilAPermitIsFree() = testApplication {
        val charging = Channel<Unit>(Channel.UNLIMITED)
        val reply = CompletableDeferred<Unit>()
        val shop = shopWhoseBank {
            charging.send(Unit)
            reply.await()
        }
        application { paymentRoutes(locks, shop) }
        startApplication()

        coroutineScope {
            val three = List(3) { async { client.pay(newOrder()) }.also { charging.receive() } }
            val fourth = client.pay(id)
            reply.complete(Unit)

            assertEquals(listOf("200", "200", "200"), three.awaitAll())
            assertEquals("503, retry after 2", fourth)
        }
        assertEquals(3, keys.size)
        assertEquals("200", client.pay(id))
    }

    @Test
    fun outageBeforeThePermitInvitesARetry() = testApplication {
        val shop = object : Shop by shopWhoseBank({}) {
            override suspend fun findReceipt(order: UUID) = null.also { locks.makeUnavailable() }
        }
        application { paymentRoutes(locks, shop) }

        assertEquals("503, retry after 2", client.pay(id))
        assertEquals(0, keys.size)
    }

    @ParameterizedTest
    @ValueSource(strings = ["order", "permit"])
    fun retryAfterALossRepeatsTheIdempotencyKey(lost: String) = testApplication {
        val shop = shopWhoseBank {
            if (keys.size == 1) {
                locks.lose(if (lost == "order") "order:$id" else "bank")
                awaitCancellation()
            }
        }
        application { paymentRoutes(locks, shop) }

        assertEquals("500", client.pay(id))
        assertEquals("200", client.pay(id))
        assertEquals(2, keys.size, "calls")
        assertEquals(1, keys.distinct().size, "charges")
    }

    @Test
    fun clientThatRetriesServerErrorsRepeatsTheIdempotencyKey() = testApplication {
        application { paymentRoutes(locks, shopWhoseBank { withTimeout(1) { awaitCancellation() } }) }
        val retrying = createClient { install(HttpRequestRetry) { delay {} } }

        assertEquals("500", retrying.pay(id))
        assertEquals(4, keys.size, "calls")
        assertEquals(1, keys.distinct().size, "charges")
    }

    @Test
    fun receiptIsSavedBeforeThePermitIsReleased() = testApplication {
        var hadPermit = false
        val shop = object : Shop by FakeShop() {
            override suspend fun saveReceipt(order: UUID, receipt: String) {
                hadPermit = locks.holds().any { it.key() == "bank" }
            }
        }
        application { paymentRoutes(locks, shop) }

        assertEquals("200", client.pay(id))
        assertTrue(hadPermit)
    }

    @Test
    fun declinedPaymentIsNoServerError() = testApplication {
        application { paymentRoutes(locks, shopWhoseBank { throw DeclinedException() }) }

        val log = logOf { assertEquals("402", client.pay(id)) }

        assertFalse("may have taken effect" in log, log)
    }

    @Test
    fun missingPermitIsLogged() = testApplication {
        application { paymentRoutes(locks, FakeShop()) }
        locks.makeBusy("bank")

        val log = logOf { assertEquals("503, retry after 2", client.pay(id)) }

        assertTrue("Payment $id got no permit" in log, log)
    }

    @Test
    fun healthIsDownDuringAShutdown() = testApplication {
        val running = Job()
        application { monitoring(PrometheusMeterRegistry(PrometheusConfig.DEFAULT), running) }
        assertEquals(200, client.get("/health").status.value)

        running.cancel()
        assertEquals(503, client.get("/health").status.value)
    }

    private fun shopWhoseBank(afterCharge: suspend () -> Unit) = FakeShop { _, key ->
        keys += key
        afterCharge()
        "receipt"
    }

    private suspend fun HttpClient.pay(id: String): String {
        val response = post("/orders/$id/payment")
        val retry = response.headers[HttpHeaders.RetryAfter]?.let { ", retry after $it" }
        return "${response.status.value}${retry.orEmpty()}"
    }
}
