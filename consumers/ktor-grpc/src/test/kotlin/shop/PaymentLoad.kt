package shop

import java.io.IOException
import java.util.UUID
import java.util.concurrent.Callable
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.Executors
import java.util.concurrent.atomic.AtomicInteger

/**
 * Sends each order to all instances at about the same time. A client that is refused, or loses its connection, tries
 * the next instance until it has a receipt.
 */
class PaymentLoad(private val instances: List<ServiceProcess>) : AutoCloseable {

    val paid: MutableSet<String> = ConcurrentHashMap.newKeySet()

    /** The distinct responses. */
    val answers: MutableSet<String> = ConcurrentHashMap.newKeySet()

    @Volatile
    private var finishing = false
    private val payments = AtomicInteger()
    private val threads = Executors.newFixedThreadPool(CLIENTS)
    private val clients = List(CLIENTS) { threads.submit(Callable(::payOrders)) }

    /** Waits until each order that was begun has its receipt. */
    fun finish() {
        finishing = true
        clients.forEach { it.get() }
    }

    override fun close() {
        threads.shutdownNow()
    }

    private fun payOrders() {
        while (!finishing) {
            var attempt = payments.getAndIncrement().also { check(it < MAX_PAYMENTS) }
            val id = UUID(1, attempt.toLong() / instances.size).toString()
            awaitThat("order $id is paid") { pay(instances[attempt++ % instances.size], id) == "receipt" }
            paid += id
        }
    }

    private fun pay(instance: ServiceProcess, id: String): String? = try {
        if (instance.isAlive) payOverHttp(instance.port, id).also { answers += it } else null
    } catch (_: IOException) {
        null
    }

    private companion object {
        const val CLIENTS = 8
        const val MAX_PAYMENTS = 100_000
    }
}
