package io.redislock.spring.boot.internal.web;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.netty.util.internal.ThreadExecutorMap;
import io.redislock.reactor.internal.work.EnclosingRequest;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import org.springframework.http.server.reactive.HttpHandler;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.web.server.ServerWebExchange;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoOperator;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/** Stands between the server and the handling of one request. Every request has one, so it must stay small. */
public final class RequestSubscriber implements CoreSubscriber<Void>, Subscription, EnclosingRequest.Provider {

    private final CoreSubscriber<? super Void> server;
    private final ServerHttpRequest request;
    private final ServerHttpResponse response;
    private final Thread thread = Thread.currentThread();
    private final @Nullable Executor loop = ThreadExecutorMap.currentExecutor();
    private final Context context;
    private final DroppedBody streamedBody = new DroppedBody();
    private Subscription upstream = Operators.emptySubscription();
    /** Is present while a handler has the request. */
    volatile @Nullable ServerWebExchange handled;
    volatile @Nullable LockedRequest locked;
    private volatile @Nullable Long endedAtNanos;
    @GuardedBy("this")
    private boolean signalled;

    RequestSubscriber(CoreSubscriber<? super Void> server, ServerHttpRequest request, ServerHttpResponse response) {
        this.server = server;
        this.request = request;
        this.response = response;
        this.context = server.currentContext().put(EnclosingRequest.Provider.class, this);
    }

    /**
     * Gives each request of the handler its subscriber. A {@code WebFilter} would not do, because exception handlers
     * and form data bypass the filters.
     */
    public static HttpHandler decorate(HttpHandler handler) {
        return (request, response) -> new MonoOperator<Void, Void>(handler.handle(request, response)) {
            @Override
            public void subscribe(CoreSubscriber<? super Void> server) {
                RequestSubscriber subscriber = new RequestSubscriber(server, request, response);
                response.beforeCommit(subscriber::onCommit);
                source.subscribe(subscriber);
            }
        };
    }

    @Override
    public LockedRequest request() {
        LockedRequest known = locked;
        return known == null ? createRequest() : known;
    }

    private synchronized LockedRequest createRequest() {
        LockedRequest known = locked;
        if (known == null) {
            known = new LockedRequest(new DisconnectRule(request, response, () -> handled), streamedBody,
                    loop == null || !DisconnectRule.isOnNetty(response) ? null
                            : new RequestLoop(thread, loop, () -> ThreadExecutorMap.currentExecutor() != null),
                    this::abort);
            locked = known;
            if (endedAtNanos != null) {
                known.end(endedAtNanos).subscribe(); // It has called no lock, so this only records the end.
            }
        }
        return known;
    }

    // ---- the server's side -----------------------------------------------------------------------------------------

    @Override
    public void request(long n) {
        upstream.request(n);
    }

    @Override
    public void cancel() {
        request().onDisconnect(() -> {
            claimSignal();
            upstream.cancel();
        });
    }

    Mono<Void> onCommit() {
        LockedRequest known = locked;
        if (known != null) {
            known.onCommit();
        }
        return streamedBody;
    }

    // ---- the application's side ------------------------------------------------------------------------------------

    @Override
    public Context currentContext() {
        return context;
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        upstream = subscription;
        server.onSubscribe(this);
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
        end(failure);
    }

    @Override
    public void onComplete() {
        end(null);
    }

    private void end(@Nullable Throwable failure) {
        long now = System.nanoTime();
        endedAtNanos = now;
        LockedRequest known = locked;
        if (known == null) {
            signal(failure);
        } else {
            known.end(now).subscribe(null, loss -> signal(failure == null ? loss : failure), () -> signal(failure));
        }
    }

    /** Runs after the release. An empty or chunked response ends only here, so its client finds the lock free. */
    private void signal(@Nullable Throwable failure) {
        if (!claimSignal()) {
            return;
        }
        if (failure == null) {
            server.onComplete();
        } else {
            server.onError(failure);
        }
    }

    private synchronized boolean claimSignal() {
        boolean first = !signalled;
        signalled = true;
        return first;
    }
}
