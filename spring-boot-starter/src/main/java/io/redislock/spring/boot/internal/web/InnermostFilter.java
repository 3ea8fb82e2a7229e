package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.work.EnclosingRequest;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Mono;

/**
 * Marks where the web filters end and the handler begins. It runs last, because it has no order and is registered after
 * the application's filters. Once the response is written, it releases the response's locks before those filters
 * continue.
 */
public final class InnermostFilter implements WebFilter {

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        return Mono.deferContextual(context -> {
            if (!(context.<Object>getOrDefault(EnclosingRequest.Provider.class, null)
                    instanceof RequestSubscriber request)) {
                return chain.filter(exchange);
            }
            request.handled = exchange;
            return chain.filter(exchange).switchIfEmpty(Mono.defer(() -> afterHandler(request, exchange)));
        });
    }

    private static Mono<Void> afterHandler(RequestSubscriber request, ServerWebExchange exchange) {
        request.handled = null;
        LockedRequest locked = request.locked;
        // A filter may have taken the body, to write it after the chain.
        return locked != null && exchange.getResponse().isCommitted() ? locked.afterWrite() : Mono.empty();
    }
}
