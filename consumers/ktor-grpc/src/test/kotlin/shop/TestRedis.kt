package shop

import org.junit.jupiter.api.extension.AfterAllCallback
import org.junit.jupiter.api.extension.BeforeAllCallback
import org.junit.jupiter.api.extension.ExtensionContext
import redis.embedded.RedisServer
import redis.embedded.ports.EphemeralPortProvider

class TestRedis : BeforeAllCallback, AfterAllCallback {

    private lateinit var server: RedisServer

    val url: String get() = "redis://$LOOPBACK:${server.ports().first()}"

    override fun beforeAll(context: ExtensionContext) {
        server = RedisServer.builder().port(EphemeralPortProvider().next()).setting("bind $LOOPBACK").build()
        server.start()
    }

    override fun afterAll(context: ExtensionContext) = server.stop()
}
