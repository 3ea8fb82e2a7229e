package shop

import io.ktor.http.HttpHeaders
import io.ktor.http.HttpStatusCode
import io.ktor.server.application.Application
import io.ktor.server.application.ApplicationCall
import io.ktor.server.response.header
import io.ktor.server.response.respond
import io.ktor.server.response.respondText
import io.ktor.server.routing.post
import io.ktor.server.routing.routing
import io.ktor.server.util.getOrFail
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.isLockBusy
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.withLockAndAwait
import java.util.UUID
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive

// snippet: ktor-payment
fun Application.paymentRoutes(locks: ReactiveRedisLocks, shop: Shop) = routing {
    post("/orders/{id}/payment") {
        val id = call.parameters.getOrFail<UUID>("id")
        call.respondLocked("Payment $id") {
            locks.withLockAndAwait("order:$id", locks.defaults().name("order").noWait().finishOnCancel()) {
                shop.findReceipt(id) ?: locks.withBankPermit {
                    shop.charge(id, idempotencyKey = "payment-$id").also { shop.saveReceipt(id, it) }
                }
            }
        }
    }
}

class DeclinedException : Exception()

class NoPermitException(cause: Exception) : Exception(cause)

suspend fun <T> ReactiveRedisLocks.withBankPermit(work: suspend () -> T): T = try {
    withLockAndAwait("bank", defaults().name("bank").permits(3).finishOnCancel()) { work() }
} catch (e: Exception) {
    throw if (e.isLockBusy || e.isLockUnavailable) NoPermitException(e) else e
}

suspend fun ApplicationCall.respondLocked(what: String, lockCall: suspend () -> String) = try {
    respondText(lockCall())
} catch (e: DeclinedException) {
    respond(HttpStatusCode.PaymentRequired)
} catch (e: Exception) {
    currentCoroutineContext().ensureActive() // throws if the request was cancelled
    if (e is NoPermitException) logger.warn("$what got no permit: ${e.message}")
    if (e.isLockBusy || e.isLockUnavailable || e is NoPermitException) {
        response.header(HttpHeaders.RetryAfter, 2)
        respond(if (e.isLockBusy) HttpStatusCode.Conflict else HttpStatusCode.ServiceUnavailable)
    } else {
        logger.error("$what may have taken effect", e)
        respond(HttpStatusCode.InternalServerError)
    }
}
// end
