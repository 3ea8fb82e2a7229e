package shop

import io.ktor.server.cio.CIO
import io.ktor.server.netty.Netty
import java.nio.file.Files
import java.nio.file.Path
import java.util.concurrent.Future
import java.util.concurrent.FutureTask
import java.util.concurrent.TimeUnit
import kotlin.concurrent.thread
import kotlin.time.Duration.Companion.seconds

/** A recipe in a JVM of its own. Its bank withholds the reply for a slow order until [letBankReply]. */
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
    ).redirectErrorStream(true).redirectOutput(output.toFile()).run { synchronized(STARTING_A_PROCESS) { start() } }

    val port: Int by lazy {
        awaitThat("the service listens") { LISTENING.containsMatchIn(printed()) || !process.isAlive }
        checkNotNull(LISTENING.find(printed())) { printed() }.groupValues[1].toInt()
    }

    val isAlive: Boolean get() = process.isAlive

    fun printed(): String = Files.readString(output)

    /** Repeats the payment if it fails, because a cold JVM on a busy machine can exceed the command timeout. */
    fun beginCharge(id: String, pay: () -> String) {
        var answer: Future<String>? = null
        awaitThat("the work has begun") {
            if (answer?.isDone != false) answer = FutureTask(pay).also { thread(isDaemon = true, block = it::run) }
            "Charging $id" in printed()
        }
    }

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
        val PERIOD = 2.seconds

        private val LISTENING = Regex("Responding at \\S+:(\\d+)\\R")

        @JvmStatic
        fun main(args: Array<String>) {
            val (server, redisUrl) = args
            val shop = RecordingShop(server, redisUrl)
            when (server) {
                "Netty" -> serve(Netty, LOOPBACK, 0, redisUrl, shop, PERIOD)
                "CIO" -> serve(CIO, LOOPBACK, 0, redisUrl, shop, PERIOD)
                else -> start(grpcServerOnFreePort(), redisUrl, Orders(shop))
                    .also { println("Responding at $LOOPBACK:${it.port}") }
                    .awaitTermination()
            }
        }
    }
}
