package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.work.RequestWork;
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

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        return Mono.deferContextual(context -> {
            RequestWork request = RequestWork.of(context);
            LeaseOwner response = LeaseOwner.responseOf(context);
            if (request == null || response == null) {
                return chain.filter(exchange);
            }
            request.setHandlerCheck(() -> exchange.getAttribute(GATEWAY_ROUTE) == null);
            return chain.filter(exchange).switchIfEmpty(Mono.defer(() -> {
                request.setHandlerCheck(() -> false);
                // A filter may have taken the body, to write it after the chain.
                return exchange.getResponse().isCommitted() ? response.release() : Mono.empty();
            }));
        });
    }
}
