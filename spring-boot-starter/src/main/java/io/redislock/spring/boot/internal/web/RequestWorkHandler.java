package io.redislock.spring.boot.internal.web;

import io.netty.util.internal.ThreadExecutorMap;
import io.redislock.reactor.internal.work.RequestLoop;
import io.redislock.reactor.internal.work.RequestWork;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import org.springframework.core.io.buffer.NettyDataBufferFactory;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;
import org.springframework.http.server.reactive.HttpHandler;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpResponse;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoOperator;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/**
 * Gives each request its {@link RequestWork}, which decides when a disconnect cancels the request, and keeps
 * locks until the response has been written. A {@code WebFilter} would not do, because exception handlers and form data
 * bypass the filters.
 *
 * <p>A disconnect waits only on Reactor Netty. A servlet container rarely notices one while the work runs, and does
 * not tolerate a request that goes on after it. GET and HEAD never wait, because a long poll whose client has left
 * would take the next message.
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
        boolean awaitsWork = onNetty && !HttpMethod.GET.equals(method) && !HttpMethod.HEAD.equals(method);
        RequestWork work = new RequestWork(awaitsWork, onNetty ? findCurrentLoop() : null);
        DroppedBody body = new DroppedBody();
        if (onNetty) {
            response.beforeCommit(() -> body);
        }
        Mono<Void> handled = delegate.handle(onNetty ? WholeBodyRequest.of(request, work) : request, response);
        return new MonoOperator<Void, Void>(handled) {
            @Override
            public void subscribe(CoreSubscriber<? super Void> server) {
                source.subscribe(new RequestSubscriber(server, response, body, work));
            }
        };
    }

    private static @Nullable RequestLoop findCurrentLoop() {
        Executor loop = ThreadExecutorMap.currentExecutor();
        return loop == null ? null : new RequestLoop(loop, () -> ThreadExecutorMap.currentExecutor() != null);
    }

    /**
     * A body that is written to a closed connection fails, and the application's exception handlers would report that.
     * A response without a body does not fail, and further steps may follow it.
     */
    private static Mono<Void> cancelBeforeFutileWrite(ServerHttpResponse response, RequestWork work) {
        if (response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE) != null) {
            work.stopWaiting();
        }
        work.onCommit();
        return Mono.empty();
    }

    private static final class RequestSubscriber implements CoreSubscriber<Void>, Subscription {

        private final CoreSubscriber<? super Void> server;
        private final ServerHttpResponse response;
        private final DroppedBody body;
        private final RequestWork work;
        private final Context context;
        private final AtomicBoolean signalled = new AtomicBoolean();
        private Subscription upstream = Operators.emptySubscription();

        RequestSubscriber(CoreSubscriber<? super Void> server, ServerHttpResponse response, DroppedBody body,
                RequestWork work) {
            this.server = server;
            this.response = response;
            this.body = body;
            this.work = work;
            this.context = work.addToContext(server.currentContext());
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            upstream = subscription;
            work.responseLocks().onLoss(this::abort);
            server.onSubscribe(this);
        }

        @Override
        public void request(long n) {
            upstream.request(n);
        }

        @Override
        public void cancel() {
            response.beforeCommit(() -> cancelBeforeFutileWrite(response, work));
            if (response.isCommitted()) {
                work.onCommit();
            }
            work.onDisconnect(() -> {
                signalled.set(true);
                upstream.cancel();
                body.cancelIfDisconnected(response);
                work.responseLocks().release(loss -> { });
            });
        }

        /** The exception handlers are cancelled too, so the server answers 500 or closes the connection. */
        private void abort(Throwable loss) {
            upstream.cancel();
            onError(loss);
        }

        @Override
        public void onNext(Void never) {
        }

        @Override
        public void onError(Throwable failure) {
            work.onEnd();
            body.cancelIfDisconnected(response);
            work.responseLocks().release(loss -> signal(failure));
        }

        @Override
        public void onComplete() {
            work.onEnd();
            body.cancelIfDisconnected(response);
            work.responseLocks().release(this::signal);
        }

        /** This ends an empty or a chunked response, whose client therefore finds the lock free. */
        private void signal(@Nullable Throwable failure) {
            if (signalled.getAndSet(true)) {
                return;
            }
            if (failure == null) {
                server.onComplete();
            } else {
                server.onError(failure);
            }
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
