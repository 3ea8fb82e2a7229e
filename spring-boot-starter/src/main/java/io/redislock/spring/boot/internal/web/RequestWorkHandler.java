package io.redislock.spring.boot.internal.web;

import io.netty.util.internal.ThreadExecutorMap;
import io.redislock.reactor.internal.work.RequestLoop;
import io.redislock.reactor.internal.work.RequestWork;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.springframework.core.io.buffer.NettyDataBufferFactory;
import org.springframework.http.HttpMethod;
import org.springframework.http.server.reactive.HttpHandler;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpResponse;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoOperator;

/**
 * Gives each request its {@link RequestWork}, which decides when a disconnect cancels the request, and keeps
 * locks until the response has been written. A {@code WebFilter} would not do, because exception handlers and form data
 * bypass the filters.
 *
 * <p>A disconnect waits only on Reactor Netty. A servlet container rarely notices one while the work runs, and does
 * not tolerate a request that goes on after it.
 */
public final class RequestWorkHandler implements HttpHandler {

    private final HttpHandler delegate;

    public RequestWorkHandler(HttpHandler delegate) {
        this.delegate = delegate;
    }

    @Override
    public Mono<Void> handle(ServerHttpRequest request, ServerHttpResponse response) {
        boolean onNetty = response.bufferFactory() instanceof NettyDataBufferFactory;
        HttpMethod method = request.getMethod();
        RequestWork work = new RequestWork(onNetty && CutOffBody.canProtect(request),
                HttpMethod.GET.equals(method) || HttpMethod.HEAD.equals(method), onNetty ? findCurrentLoop() : null);
        return new MonoOperator<Void, Void>(delegate.handle(request, response)) {
            @Override
            public void subscribe(CoreSubscriber<? super Void> server) {
                RequestSubscriber subscriber = new RequestSubscriber(server, request, response, work, onNetty);
                response.beforeCommit(subscriber::onCommit);
                work.setListener(subscriber);
                source.subscribe(subscriber);
            }
        };
    }

    private static @Nullable RequestLoop findCurrentLoop() {
        Executor loop = ThreadExecutorMap.currentExecutor();
        return loop == null ? null : new RequestLoop(loop, () -> ThreadExecutorMap.currentExecutor() != null);
    }
}
