package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.WorkKind;
import java.util.Collection;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.core.io.buffer.NettyDataBufferFactory;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;
import org.springframework.http.MediaType;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.web.server.ServerWebExchange;

/**
 * Decides which work a disconnect waits for: that with a single result, because a stream may never end.
 *
 * <p>It waits only on Reactor Netty. A servlet container rarely notices a disconnect while the work runs, and does not
 * tolerate a request that goes on after it.
 *
 * <p>Clients abandon a GET all the time, and waiting for three more kinds of work would do harm there: a read lock
 * keeps writers out, a call that skips a busy key would answer the client's next request with nothing, and a filter's
 * lock may enclose an endless response.
 *
 * @param handled supplies the exchange while a handler has it, and not a filter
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
        return work.kind() == WorkKind.SINGLE_RESULT && !work.options().isStopOnCancel()
                && (!isReading() || !work.options().isReadLock() && !work.skipsIfBusy() && isInPlainHandler());
    }

    /** Ask when the client leaves. A quiet stream of events has not committed its response yet. */
    boolean mayWait() {
        return !isReading() || !(response.isCommitted()
                || isOfEvents(response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE))
                || isOfEvents(request.getHeaders().getFirst(HttpHeaders.ACCEPT)));
    }

    private boolean isReading() {
        return HttpMethod.GET.equals(request.getMethod()) || HttpMethod.HEAD.equals(request.getMethod());
    }

    /** A handler that locks before it returns its events has not given the response their type yet. */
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
