package shop

import org.junit.jupiter.api.extension.AfterAllCallback
import org.junit.jupiter.api.extension.BeforeAllCallback
import org.junit.jupiter.api.extension.ExtensionContext
import redis.embedded.RedisServer
import redis.embedded.ports.EphemeralPortProvider

/**
 * Each Redis first extracts its executable. A process that another thread starts meanwhile inherits the open file, and
 * Redis then fails to start with "Text file busy".
 */
val STARTING_A_PROCESS = Any()

class TestRedis : BeforeAllCallback, AfterAllCallback {

    private lateinit var server: RedisServer

    val url: String get() = "redis://$LOOPBACK:${server.ports().first()}"

    override fun beforeAll(context: ExtensionContext) {
        synchronized(STARTING_A_PROCESS) {
            server = RedisServer.builder().port(EphemeralPortProvider().next()).setting("bind $LOOPBACK").build()
            server.start()
        }
    }

    override fun afterAll(context: ExtensionContext) = server.stop()
}
