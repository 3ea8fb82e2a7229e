package shop

import io.grpc.CallOptions
import io.grpc.Channel
import io.grpc.ManagedChannel
import io.grpc.MethodDescriptor
import io.grpc.ServerServiceDefinition
import io.grpc.kotlin.AbstractCoroutineServerImpl
import io.grpc.kotlin.ClientCalls
import io.grpc.kotlin.ServerCalls
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder
import java.io.InputStream
import java.net.InetSocketAddress

// The messages, the base class and the call have the shape of generated code, so that the build needs no protoc.

class PayRequest(val orderId: String)

class PayReply(var receipt: String = "")

inline fun payReply(block: PayReply.() -> Unit): PayReply = PayReply().apply(block)

abstract class PaymentsCoroutineImplBase : AbstractCoroutineServerImpl() {

    abstract suspend fun pay(request: PayRequest): PayReply

    final override fun bindService(): ServerServiceDefinition = ServerServiceDefinition.builder("shop.Payments")
        .addMethod(ServerCalls.unaryServerMethodDefinition(context, PAY, ::pay))
        .build()
}

suspend fun Channel.pay(id: String, options: CallOptions = CallOptions.DEFAULT): String =
    ClientCalls.unaryRpc(this, PAY, PayRequest(id), options).receipt

fun grpcServerOnFreePort(): NettyServerBuilder = NettyServerBuilder.forAddress(InetSocketAddress(LOOPBACK, 0))

fun grpcChannel(port: Int): ManagedChannel =
    NettyChannelBuilder.forAddress(InetSocketAddress(LOOPBACK, port)).usePlaintext().build()

private val PAY = MethodDescriptor.newBuilder<PayRequest, PayReply>()
    .setRequestMarshaller(asText(PayRequest::orderId, ::PayRequest))
    .setResponseMarshaller(asText(PayReply::receipt, ::PayReply))
    .setType(MethodDescriptor.MethodType.UNARY)
    .setFullMethodName("shop.Payments/Pay")
    .build()

private fun <T> asText(write: (T) -> String, read: (String) -> T) = object : MethodDescriptor.Marshaller<T> {
    override fun stream(value: T): InputStream = write(value).byteInputStream()

    override fun parse(stream: InputStream): T = read(stream.readAllBytes().decodeToString())
}
