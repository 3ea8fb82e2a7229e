package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.work.RequestWork;
import java.util.Collection;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Mono;

/**
 * Marks where the web filters end and the handler begins. It has no order and is registered after the application's
 * filters, so whatever those do after the chain finds the keys of a written response free.
 */
public final class InnermostFilter implements WebFilter {

    /** Spring Cloud Gateway runs the filters of a route inside its handler. */
    private static final String GATEWAY_ROUTE =
            "org.springframework.cloud.gateway.support.ServerWebExchangeUtils.gatewayRoute";
    private static final String PRODUCES = "org.springframework.web.reactive.HandlerMapping.producibleMediaTypes";

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        return Mono.deferContextual(context -> {
            RequestWork request = RequestWork.of(context);
            LeaseOwner response = LeaseOwner.responseOf(context);
            if (request == null || response == null) {
                return chain.filter(exchange);
            }
            request.setHandlerCheck(() -> exchange.getAttribute(GATEWAY_ROUTE) == null && !producesEvents(exchange));
            return chain.filter(exchange).switchIfEmpty(Mono.defer(() -> {
                request.setHandlerCheck(() -> false);
                // A filter may have taken the body, to write it after the chain.
                if (!exchange.getResponse().isCommitted()) {
                    return Mono.empty();
                } else if (exchange.getResponse().getHeaders().getContentLength() < 0) {
                    return response.release();
                }
                // The client has the whole body. It could close its connection, and so cancel the waiting filters.
                response.release().onErrorComplete().subscribe();
                return Mono.empty();
            }));
        });
    }

    /** A handler that locks before it returns its events has not given the response their type yet. */
    private static boolean producesEvents(ServerWebExchange exchange) {
        return exchange.getAttributes().get(PRODUCES) instanceof Collection<?> types && !types.isEmpty()
                && types.stream().map(Object::toString).allMatch(RequestSubscriber::isOfEvents);
    }
}
