package shop

import io.ktor.server.cio.CIO
import io.ktor.server.netty.Netty
import java.nio.file.Files
import java.nio.file.Path
import java.util.concurrent.TimeUnit
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.withContext

/** A recipe in a JVM of its own. Its bank withholds replies for IDs that begin with [SLOW] until [letBankReply]. */
class ServiceProcess(server: String, redisUrl: String) : AutoCloseable {

    private val output = Files.createTempFile("service", ".log")
    private val process = ProcessBuilder(
        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
        "-XX:TieredStopAtLevel=1",
        "-XX:+UseSerialGC",
        "-cp",
        System.getProperty("java.class.path"),
        ServiceProcess::class.java.name,
        server,
        redisUrl,
    ).redirectErrorStream(true).redirectOutput(output.toFile()).start()

    val port: Int by lazy {
        awaitThat("the service listens") { LISTENING.containsMatchIn(printed()) || !process.isAlive }
        checkNotNull(LISTENING.find(printed())) { printed() }.groupValues[1].toInt()
    }

    fun printed(): String = Files.readString(output)

    /** `Process.destroy` would also close the standard input, which would let the bank reply. */
    fun sigterm() = check(process.toHandle().destroy())

    fun letBankReply() = process.outputStream.close()

    fun exitsWithin(seconds: Long): Boolean = process.waitFor(seconds, TimeUnit.SECONDS)

    override fun close() {
        process.destroyForcibly().waitFor()
        println(printed())
        Files.delete(output)
    }

    companion object {
        const val SLOW = "slow"

        private val LISTENING = Regex("Responding at \\S+:(\\d+)\\R")

        @JvmStatic
        fun main(args: Array<String>) {
            val (server, redisUrl) = args
            val orders = Orders { id ->
                println("Charging $id")
                if (id.startsWith(SLOW)) withContext(Dispatchers.IO) { System.`in`.read() }
                println("Paid $id")
                "receipt"
            }
            when (server) {
                "Netty" -> serve(Netty, LOOPBACK, 0, redisUrl, orders)
                "CIO" -> serve(CIO, LOOPBACK, 0, redisUrl, orders)
                else -> start(grpcServerOnFreePort(), redisUrl, orders)
                    .also { println("Responding at $LOOPBACK:${it.port}") }
                    .awaitTermination()
            }
        }
    }
}
