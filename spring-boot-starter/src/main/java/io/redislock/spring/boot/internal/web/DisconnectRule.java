package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.work.EnclosingRequest;
import java.util.Collection;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.core.io.buffer.NettyDataBufferFactory;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;
import org.springframework.http.MediaType;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.web.server.ServerWebExchange;
import reactor.netty.channel.ChannelOperations;

/**
 * Decides which work may finish after the client has disconnected. Work with a single result usually may. A stream is
 * cancelled, because it may never end.
 *
 * <p>This applies only on Reactor Netty. A servlet container rarely notices a disconnect while the work runs, and does
 * not tolerate a request that goes on after it.
 *
 * <p>Clients often abandon a GET or HEAD, so three more kinds of work are cancelled in those requests:
 * <ul>
 * <li>work under a read lock, which would keep writers out;
 * <li>a call that skips a busy key, because the client's next request would get an empty response;
 * <li>work under a filter's lock, which may enclose an endless response.
 * </ul>
 *
 * @param handled supplies the exchange while the handler runs, and {@code null} while the filters do
 */
record DisconnectRule(ServerHttpRequest request, ServerHttpResponse response,
        Supplier<@Nullable ServerWebExchange> handled) {

    /** Spring Cloud Gateway runs the filters of a route inside its handler. */
    private static final String GATEWAY_ROUTE =
            "org.springframework.cloud.gateway.support.ServerWebExchangeUtils.gatewayRoute";
    private static final String PRODUCES = "org.springframework.web.reactive.HandlerMapping.producibleMediaTypes";

    static boolean isOnNetty(ServerHttpResponse response) {
        return response.bufferFactory() instanceof NettyDataBufferFactory;
    }

    boolean canWorkOutlastClient() {
        return isOnNetty(response) && CutOffBody.canProtect(request);
    }

    /** Ask when the work begins. */
    boolean awaits(EnclosingRequest.Work work) {
        return work.mayFinish()
                && (!isReading() || !work.options().isReadLock() && !work.skipsIfBusy() && isInPlainHandler());
    }

    /**
     * Ask when the client leaves. The headers are checked too, because an event stream does not commit its response
     * until the first event.
     */
    boolean mayWait() {
        return !isReading() || !(response.isCommitted()
                || isOfEvents(response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE))
                || isOfEvents(request.getHeaders().getFirst(HttpHeaders.ACCEPT)));
    }

    /** Ask only if work can outlast the client, which means that the server is Reactor Netty. */
    boolean hasClientLeft() {
        return ServerHttpRequestDecorator.<Object>getNativeRequest(request) instanceof ChannelOperations<?, ?> open
                && !open.channel().isActive();
    }

    private boolean isReading() {
        return HttpMethod.GET.equals(request.getMethod()) || HttpMethod.HEAD.equals(request.getMethod());
    }

    /**
     * Whether a handler is running that is neither a gateway route nor an event stream. This reads the mapping's
     * {@code produces}, because the response has no content type until the handler has returned.
     */
    private boolean isInPlainHandler() {
        ServerWebExchange exchange = handled.get();
        return exchange != null && exchange.getAttribute(GATEWAY_ROUTE) == null
                && !(exchange.getAttributes().get(PRODUCES) instanceof Collection<?> types && !types.isEmpty()
                        && types.stream().map(Object::toString).allMatch(DisconnectRule::isOfEvents));
    }

    private static boolean isOfEvents(@Nullable String type) {
        return isOfServerSentEvents(type) || type != null && type.startsWith(MediaType.APPLICATION_NDJSON_VALUE);
    }

    static boolean isOfServerSentEvents(@Nullable String type) {
        return type != null && type.startsWith(MediaType.TEXT_EVENT_STREAM_VALUE);
    }
}
