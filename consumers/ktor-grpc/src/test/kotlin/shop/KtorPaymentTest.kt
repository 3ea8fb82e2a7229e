package shop

import io.ktor.http.encodeURLPathPart
import io.ktor.server.application.ApplicationCallPipeline
import io.ktor.server.application.call
import io.ktor.server.application.install
import io.ktor.server.cio.CIO
import io.ktor.server.engine.ApplicationEngineFactory
import io.ktor.server.engine.embeddedServer
import io.ktor.server.http.HttpRequestLifecycle
import io.ktor.server.netty.Netty
import java.util.concurrent.CopyOnWriteArrayList
import kotlinx.coroutines.Job
import kotlinx.coroutines.job
import kotlinx.coroutines.runBlocking

class KtorNettyPaymentTest : KtorPaymentTest(Netty)

class KtorCioPaymentTest : KtorPaymentTest(CIO)

abstract class KtorPaymentTest(engine: ApplicationEngineFactory<*, *>) :
    PaymentContract(busy = "409, retry after 2", unavailable = "503, retry after 2", failed = "500", invalid = "400") {

    private val handlers = CopyOnWriteArrayList<Job>()
    private val server = embeddedServer(engine, 0, LOOPBACK) {
        install(HttpRequestLifecycle) { cancelCallOnClose = true }
        intercept(ApplicationCallPipeline.Setup) { handlers += call.coroutineContext.job }
        paymentRoutes(locks, shop)
    }.start()
    private val port = runBlocking { server.engine.resolvedConnectors().single().port }

    override suspend fun charge(id: String) = bank.charge()

    /** Ktor explains a 400 in the body. */
    override fun pay(id: String) =
        payOverHttp(port, id.encodeURLPathPart()).let { if (it.startsWith("400")) "400" else it }

    override fun beginPayment() = beginPaymentOverHttp(port, id)

    override fun isHandlerCancelled() = handlers.any { it.isCancelled }

    override fun stopServers() = server.stop(gracePeriodMillis = 0, timeoutMillis = 1000)
}
