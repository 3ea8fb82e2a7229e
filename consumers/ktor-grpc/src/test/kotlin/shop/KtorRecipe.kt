package shop

import io.ktor.http.HttpHeaders
import io.ktor.http.HttpStatusCode
import io.ktor.server.application.Application
import io.ktor.server.application.log
import io.ktor.server.engine.ApplicationEngineFactory
import io.ktor.server.engine.embeddedServer
import io.ktor.server.response.header
import io.ktor.server.response.respond
import io.ktor.server.response.respondText
import io.ktor.server.routing.post
import io.ktor.server.routing.routing
import io.ktor.server.util.getOrFail
import io.lettuce.core.RedisClient
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.isLockBusy
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.withLockAndAwait
import java.time.Duration
import kotlin.concurrent.thread
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive

// snippet: ktor-route
fun Application.paymentRoutes(locks: ReactiveRedisLocks, orders: Orders) = routing {
    post("/orders/{id}/payment") {
        val id = call.parameters.getOrFail("id")
        try {
            val receipt = locks.withLockAndAwait("order:$id", locks.defaults().noWait().finishOnCancel()) {
                orders.findReceipt(id) ?: orders.chargeAndSaveReceipt(id)
            }
            call.respondText(receipt)
        } catch (e: Exception) {
            currentCoroutineContext().ensureActive() // throws only if the call itself was cancelled
            if (e.isLockBusy || e.isLockUnavailable) {
                call.response.header(HttpHeaders.RetryAfter, 2)
                call.respond(if (e.isLockBusy) HttpStatusCode.Conflict else HttpStatusCode.ServiceUnavailable)
            } else {
                log.error("The payment of order $id may have taken effect", e)
                call.respond(HttpStatusCode.InternalServerError)
            }
        }
    }
}
// end

// snippet: ktor-server
fun serve(engine: ApplicationEngineFactory<*, *>, host: String, port: Int, redisUrl: String, orders: Orders) {
    System.setProperty("io.ktor.server.engine.ShutdownHook", "false")
    val client = RedisClient.create(redisUrl)
    val locks = ReactiveRedisLocks.builder(client).keyPrefix("shop:").drainTimeout(Duration.ofSeconds(20)).build()
    val server = embeddedServer(engine, port, host) { paymentRoutes(locks, orders) }
    val shutdown = thread(start = false) {
        locks.close().block()
        Thread.sleep(1000) // for the last responses, which stop() would cut off on Netty
        server.stop()
        client.shutdown()
    }
    Runtime.getRuntime().addShutdownHook(shutdown)
    server.start(wait = true)
}
// end
