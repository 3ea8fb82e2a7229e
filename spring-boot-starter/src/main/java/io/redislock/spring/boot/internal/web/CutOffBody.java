package io.redislock.spring.boot.internal.web;

import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.channel.EventLoop;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpStatusClass;
import io.netty.handler.codec.http.LastHttpContent;
import io.redislock.spring.boot.internal.HiddenFields;
import java.lang.reflect.Field;
import java.util.Objects;
import org.springframework.http.HttpHeaders;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import org.springframework.util.ReflectionUtils;
import reactor.netty.channel.AbortedException;
import reactor.netty.channel.ChannelOperations;

/**
 * Fails the body of a request that was cut off. After a disconnect or the response, Reactor Netty drops what is still
 * unread, and then completes the body as if it were whole. Work that outlives its request would then mistake the
 * truncated body for a complete one.
 *
 * <p>The error must be unchecked, because Spring commits a transaction after a checked one.
 *
 * <p>The error is set by reflection on Reactor Netty's own body publisher. A decorator would have to wrap every
 * request, also one that takes no lock, and applications can tell a decorated or copied request from the original.
 */
final class CutOffBody extends ChannelDuplexHandler {

    private final ChannelOperations<?, ?> request;

    private CutOffBody(ChannelOperations<?, ?> request) {
        this.request = request;
    }

    /**
     * Whether work can safely outlive this request: either a truncated body can be made to fail, or there is no body.
     */
    static boolean canProtect(ServerHttpRequest request) {
        return HiddenFields.reachesRequestBody() || !hasBody(request);
    }

    private static boolean hasBody(ServerHttpRequest request) {
        HttpHeaders headers = request.getHeaders();
        return headers.getContentLength() > 0 || headers.getFirst(HttpHeaders.TRANSFER_ENCODING) != null;
    }

    static void protect(ServerHttpRequest request) {
        if (hasBody(request) && canProtect(request) && ServerHttpRequestDecorator.<Object>getNativeRequest(request)
                instanceof ChannelOperations<?, ?> open) {
            // Install on the event loop, which may be dropping the body right now, and also runs later subscriptions to
            // it. Once a request has ended, its channel is a placeholder without an event loop.
            Channel channel = open.channel();
            EventLoop loop = channel.isRegistered() ? channel.eventLoop() : null;
            if (loop == null || loop.inEventLoop()) {
                new CutOffBody(open).install();
            } else if (!loop.isShuttingDown()) {
                loop.execute(new CutOffBody(open)::install);
            }
        }
    }

    private void install() {
        if (request.isInboundCancelled()) {
            // Set the error only when the request terminates. Otherwise a reader that is just cancelling the body would
            // get it, as Spring's multipart reader would after the last part.
            request.onTerminate().subscribe(null, failure -> plantError(), this::plantError);
        } else if (!request.isInboundDisposed()) {
            request.addHandlerLast(CutOffBody.class.getName(), this);
        }
    }

    /** Covers a response whose last content was written before this handler was installed. */
    @Override
    public void handlerRemoved(ChannelHandlerContext channel) {
        if (request.isInboundCancelled()) {
            plantError();
        }
    }

    @Override
    public void write(ChannelHandlerContext channel, Object message, ChannelPromise written) {
        boolean interim = message instanceof HttpResponse response
                && response.status().codeClass() == HttpStatusClass.INFORMATIONAL;
        if (message instanceof LastHttpContent && !interim && !request.isInboundDisposed()) {
            plantError();
            request.discard();
        }
        channel.write(message, written);
    }

    /** Turns a connection reset into a plain close. A reset would fail the body with a checked {@code IOException}. */
    @Override
    public void exceptionCaught(ChannelHandlerContext channel, Throwable failure) {
        if (failure instanceof RuntimeException || failure instanceof Error) {
            channel.fireExceptionCaught(failure);
        } else {
            channel.close();
        }
    }

    /** Reactor Netty drops a body without a subscriber here. A subscriber gets the rest of the body or an error. */
    @Override
    public void channelInactive(ChannelHandlerContext channel) {
        channel.fireChannelInactive();
        if (request.isInboundCancelled()) {
            plantError();
        }
    }

    private void plantError() {
        Field body = Objects.requireNonNull(HiddenFields.REQUEST_BODY, "checked");
        ReflectionUtils.setField(Objects.requireNonNull(HiddenFields.REQUEST_BODY_ERROR, "checked"),
                ReflectionUtils.getField(body, request),
                new AbortedException("The request was over before its body was read"));
    }
}
