package shop

import io.grpc.CallOptions
import io.grpc.Channel
import io.grpc.StatusException
import java.net.Socket
import java.net.URI
import java.net.http.HttpClient
import java.net.http.HttpRequest
import java.net.http.HttpResponse
import java.util.UUID
import kotlin.time.Duration.Companion.minutes
import kotlin.time.TimeSource
import kotlin.time.toJavaDuration
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.Assertions.assertTrue

const val LOOPBACK = "127.0.0.1"

private val http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()

fun newOrder(): String = UUID.randomUUID().toString()

/** Returns the receipt, or else the status with any `Retry-After` and body. The connection stays open. */
fun payOverHttp(port: Int, id: String): String {
    val request = HttpRequest.newBuilder(URI("http://$LOOPBACK:$port/orders/$id/payment"))
        .POST(HttpRequest.BodyPublishers.noBody())
        .timeout(1.minutes.toJavaDuration())
        .build()
    val response = http.send(request, HttpResponse.BodyHandlers.ofString())
    val status = if (response.statusCode() == 200) "" else "${response.statusCode()}"
    val retry = response.headers().firstValue("Retry-After").map { ", retry after $it" }.orElse("")
    return status + retry + response.body()
}

fun getOverHttp(port: Int, path: String): HttpResponse<String> =
    http.send(HttpRequest.newBuilder(URI("http://$LOOPBACK:$port$path")).build(), HttpResponse.BodyHandlers.ofString())

/** Sends a payment without reading the response. Closing the socket disconnects. */
fun beginPaymentOverHttp(port: Int, id: String): Socket = Socket(LOOPBACK, port).apply {
    val request = "POST /orders/$id/payment HTTP/1.1\r\nHost: $LOOPBACK\r\nContent-Length: 0\r\n\r\n"
    getOutputStream().write(request.toByteArray())
}

/** Returns the receipt, or else the status with any description. */
fun payOverGrpc(channel: Channel, id: String, options: CallOptions = CallOptions.DEFAULT): String = try {
    runBlocking { channel.pay(id, options) }
} catch (e: StatusException) {
    e.status.code.name + e.status.description.orEmpty()
}

fun awaitThat(what: String, condition: () -> Boolean) {
    val deadline = TimeSource.Monotonic.markNow() + 1.minutes
    while (!condition()) {
        assertTrue(deadline.hasNotPassedNow(), "Timed out waiting until $what")
        Thread.sleep(20)
    }
}
