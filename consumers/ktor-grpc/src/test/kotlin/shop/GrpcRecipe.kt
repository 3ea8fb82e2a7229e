package shop

import io.grpc.Context
import io.grpc.Server
import io.grpc.ServerBuilder
import io.grpc.Status
import io.grpc.kotlin.GrpcContextElement
import io.lettuce.core.RedisClient
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.isLockBusy
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.withLockAndAwait
import java.time.Duration
import java.util.UUID
import java.util.concurrent.TimeUnit
import kotlin.concurrent.thread
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.withContext
import org.slf4j.LoggerFactory

private val log = LoggerFactory.getLogger(PaymentService::class.java)

// snippet: grpc-service
class PaymentService(private val locks: ReactiveRedisLocks, private val orders: Orders) : PaymentsCoroutineImplBase() {

    override suspend fun pay(request: PayRequest): PayReply {
        val id = runCatching { UUID.fromString(request.orderId) }.getOrNull()
            ?: throw Status.INVALID_ARGUMENT.asException()
        try {
            return locks.withLockAndAwait("order:$id", locks.defaults().noWait().finishOnCancel()) {
                withContext(GrpcContextElement(Context.current().fork())) {
                    payReply { receipt = orders.findReceipt(id) ?: orders.chargeAndSaveReceipt(id) }
                }
            }
        } catch (e: Exception) {
            currentCoroutineContext().ensureActive() // throws only if the call itself was cancelled
            if (e.isLockBusy) throw Status.ABORTED.asException()
            if (e.isLockUnavailable) throw Status.UNAVAILABLE.asException()
            log.error("The payment of order $id may have taken effect", e)
            throw Status.INTERNAL.asException()
        }
    }
}
// end

// snippet: grpc-server
fun start(builder: ServerBuilder<*>, redisUrl: String, orders: Orders): Server {
    val client = RedisClient.create(redisUrl)
    val locks = ReactiveRedisLocks.builder(client).keyPrefix("shop:").drainTimeout(Duration.ofSeconds(20)).build()
    val server = builder.addService(PaymentService(locks, orders)).build().start()
    val shutdown = thread(start = false) {
        server.shutdown()
        locks.close().block()
        server.awaitTermination(5, TimeUnit.SECONDS)
        client.shutdown()
    }
    Runtime.getRuntime().addShutdownHook(shutdown)
    return server
}
// end
