package io.redislock.spring.boot.internal.web;

import org.springframework.http.server.reactive.HttpHandler;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpResponse;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoOperator;

/**
 * Gives each request its {@link RequestSubscriber}. A {@code WebFilter} would not do, because exception handlers and
 * form data bypass the filters.
 */
public record RequestWorkHandler(HttpHandler delegate) implements HttpHandler {

    @Override
    public Mono<Void> handle(ServerHttpRequest request, ServerHttpResponse response) {
        return new MonoOperator<Void, Void>(delegate.handle(request, response)) {
            @Override
            public void subscribe(CoreSubscriber<? super Void> server) {
                RequestSubscriber subscriber = new RequestSubscriber(server, request, response);
                response.beforeCommit(subscriber::onCommit);
                source.subscribe(subscriber);
            }
        };
    }
}
