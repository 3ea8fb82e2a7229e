package shop

import io.grpc.CallOptions
import io.grpc.Context
import io.grpc.Metadata
import io.grpc.ServerCall
import io.grpc.ServerCallHandler
import io.grpc.ServerInterceptor
import io.grpc.Status
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeUnit
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Test

class GrpcPaymentTest :
    PaymentContract(busy = "ABORTED", unavailable = "UNAVAILABLE", failed = "INTERNAL", invalid = "INVALID_ARGUMENT") {

    @Volatile
    private var firstChargingCall: Context? = null

    /** A forked context keeps the values of its origin, so the work can still find the context of its call. */
    private val rememberCall = object : ServerInterceptor {
        override fun <Q, R> interceptCall(call: ServerCall<Q, R>, headers: Metadata, next: ServerCallHandler<Q, R>) =
            Context.current().withValue(CALL, Context.current()).call { next.startCall(call, headers) }
    }
    private val bankServer = grpcServerOnFreePort().addService(bank).build().start()
    private val bankChannel = grpcChannel(bankServer.port)
    private val server =
        grpcServerOnFreePort().addService(PaymentService(locks, Orders(shop))).intercept(rememberCall).build().start()
    private val channel = grpcChannel(server.port)

    @Test
    fun clientThatPassesItsDeadlineAndRetriesIsChargedOnce() {
        var millis = 500L
        awaitThat("the bank has charged") {
            // On a slow machine, a deadline can pass before the work begins.
            val options = CallOptions.DEFAULT.withDeadlineAfter(millis, TimeUnit.MILLISECONDS)
            if (payOverGrpc(channel, id, options).startsWith("DEADLINE_EXCEEDED")) millis *= 2
            bank.charges.get() > 0
        }

        assertThatRetriesGetTheFirstReceipt()
    }

    @Test
    fun statusOfACallInsideTheWorkInvitesNoRetry() {
        bank.firstReply.completeExceptionally(Status.UNAVAILABLE.asException())

        assertEquals("INTERNAL", pay())
        assertEquals(1, bank.charges.get())
    }

    override suspend fun charge(id: String): String {
        if (firstChargingCall == null) firstChargingCall = CALL.get()
        return bankChannel.pay(id)
    }

    override fun pay(id: String) = payOverGrpc(channel, id)

    override fun beginPayment(): AutoCloseable {
        val own = grpcChannel(server.port)
        CompletableFuture.runAsync { payOverGrpc(own, id) }
        return AutoCloseable { own.shutdownNow() }
    }

    override fun isHandlerCancelled() = firstChargingCall?.isCancelled == true

    override fun stopServers() {
        listOf(channel, bankChannel).forEach { it.shutdownNow() }
        listOf(server, bankServer).forEach { it.shutdownNow().awaitTermination() }
    }

    private companion object {
        val CALL: Context.Key<Context> = Context.key("call")
    }
}
