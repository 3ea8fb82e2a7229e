package shop

import io.ktor.server.engine.ApplicationEngineFactory
import io.ktor.server.engine.embeddedServer
import io.lettuce.core.RedisClient
import io.micrometer.core.instrument.binder.system.UptimeMetrics
import io.micrometer.prometheusmetrics.PrometheusConfig
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.micrometer.MicrometerLockListener
import kotlin.concurrent.thread
import kotlin.time.Duration
import kotlin.time.Duration.Companion.seconds
import kotlin.time.toJavaDuration
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.launch
import org.slf4j.Logger
import org.slf4j.LoggerFactory

// snippet: ktor-server
val logger: Logger = LoggerFactory.getLogger("shop")

fun serve(engine: ApplicationEngineFactory<*, *>, host: String, port: Int, url: String, shop: Shop, period: Duration) {
    System.setProperty("io.ktor.server.engine.ShutdownHook", "false")
    val meters = PrometheusMeterRegistry(PrometheusConfig.DEFAULT)
    UptimeMetrics().bindTo(meters)
    val client = RedisClient.create(url)
    val locks = ReactiveRedisLocks.builder(client)
        .keyPrefix("shop:")
        .drainTimeout(20.seconds.toJavaDuration())
        .listener(MicrometerLockListener(meters))
        .build() // throws if Redis is unreachable
    val running = SupervisorJob()
    val server = embeddedServer(engine, port, host) {
        paymentRoutes(locks, shop)
        monitoring(meters, running)
    }
    val shutdown = thread(start = false) {
        running.cancel()
        Thread.sleep(5000) // for the load balancer
        locks.close().block()
        Thread.sleep(1000) // stop() would cut off the last responses on Netty
        server.stop()
        client.shutdown()
    }
    Runtime.getRuntime().addShutdownHook(shutdown)
    val background = CoroutineScope(Dispatchers.Default + running)
    background.launch { locks.runEvery(period, "invoices") { shop.sendInvoices() } }
    background.launch { locks.runAsLeader("outbox") { shop.relayBatch() } }
    server.start(wait = true)
}
// end
