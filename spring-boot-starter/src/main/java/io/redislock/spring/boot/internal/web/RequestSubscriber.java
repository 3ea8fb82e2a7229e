package io.redislock.spring.boot.internal.web;

import io.netty.buffer.ByteBuf;
import io.redislock.reactor.internal.kept.KeepingResponse;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.work.RequestListener;
import io.redislock.reactor.internal.work.RequestWork;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import org.springframework.http.HttpHeaders;
import org.springframework.http.MediaType;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpResponse;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/** Stands between the server and the handling of one request. */
final class RequestSubscriber implements CoreSubscriber<Void>, Subscription, RequestListener, KeepingResponse {

    private final CoreSubscriber<? super Void> server;
    private final ServerHttpRequest request;
    private final ServerHttpResponse response;
    private final boolean onNetty;
    private final DroppedBody responseBody = new DroppedBody();
    private final RequestWork work;
    private final LeaseOwner locks = LeaseOwner.of(this);
    private final Context context;
    private final AtomicBoolean signalled = new AtomicBoolean();
    private Subscription upstream = Operators.emptySubscription();
    private volatile boolean over;
    private volatile boolean hasLateBuffers;
    private volatile boolean writingFile;

    RequestSubscriber(CoreSubscriber<? super Void> server, ServerHttpRequest request, ServerHttpResponse response,
            RequestWork work, boolean onNetty) {
        this.server = server;
        this.request = request;
        this.onNetty = onNetty;
        this.response = response;
        this.work = work;
        this.context = work.addToContext(server.currentContext()).put(LeaseOwner.class, locks);
    }

    // ---- the server's side -----------------------------------------------------------------------------------------

    @Override
    public void request(long n) {
        upstream.request(n);
    }

    @Override
    public void cancel() {
        response.beforeCommit(() -> Mono.defer(this::preventFutileWrite));
        if (response.isCommitted()) {
            work.onCommit();
        }
        work.onDisconnect(isStreaming(), () -> {
            signalled.set(true);
            upstream.cancel();
            cleanUp(loss -> { });
        });
    }

    /** A quiet stream of events has not committed its response yet. */
    private boolean isStreaming() {
        return response.isCommitted() || isOfEvents(response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE))
                || isOfEvents(request.getHeaders().getFirst(HttpHeaders.ACCEPT));
    }

    static boolean isOfEvents(@Nullable String type) {
        return isOfServerSentEvents(type) || type != null && type.startsWith(MediaType.APPLICATION_NDJSON_VALUE);
    }

    private static boolean isOfServerSentEvents(@Nullable String type) {
        return type != null && type.startsWith(MediaType.TEXT_EVENT_STREAM_VALUE);
    }

    /**
     * A body that is written to a closed connection fails, and the application's exception handlers would report that.
     * A response without a body does not fail, and further steps may follow it. A stream of buffers that exist already
     * is read to its end, because a cancel would drop them unreleased.
     */
    private Mono<Void> preventFutileWrite() {
        Mono<Void> drain = hasLateBuffers ? responseBody.prepareDrain() : null;
        if (drain == null && response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE) == null) {
            work.onCommit();
        } else {
            LastCommitAction.add(response, work::stopWaiting);
        }
        return drain == null ? Mono.empty() : drain;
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
    @Override
    public void abort(Throwable loss) {
        upstream.cancel();
        onError(loss);
    }

    @Override
    public void onNext(Void never) {
    }

    @Override
    public void onError(Throwable failure) {
        work.onEnd();
        cleanUp(loss -> signal(failure));
    }

    @Override
    public void onComplete() {
        work.onEnd();
        cleanUp(this::signal);
    }

    private void cleanUp(Consumer<@Nullable Throwable> onReleased) {
        over = true;
        if (work.hasCalledLock()) {
            responseBody.cancelIfUnread(response);
            locks.end().subscribe(null, onReleased::accept, () -> onReleased.accept(null));
        } else {
            onReleased.accept(null);
        }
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

    // ---- the locks' side -------------------------------------------------------------------------------------------

    @Override
    public void onFirstLockCall() {
        if (onNetty) {
            CutOffBody.protect(request);
        }
        if (over) {
            cleanUp(loss -> { });
        }
    }

    /**
     * Any body may be read from a service's file, but server-sent events would keep that file's lock for ever. The
     * response's type alone does not show them, because Spring 6 gives that type to any stream of buffers.
     */
    Mono<Void> onCommit() {
        writingFile = work.hasCalledLock() && response.getHeaders().getFirst(HttpHeaders.ACCEPT_RANGES) != null;
        if (work.hasCalledLock() && !writingFile
                && isOfServerSentEvents(response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE))
                && isOfServerSentEvents(request.getHeaders().getFirst(HttpHeaders.ACCEPT))) {
            locks.giveUpTentativeLeases();
        }
        return responseBody;
    }

    @Override
    public boolean isWritingFile() {
        return writingFile;
    }

    @Override
    public void onLateResult(Object result) {
        if (PooledBuffers.areIn(result)) {
            hasLateBuffers = true;
        }
    }

    /** Reactor Netty itself releases the {@code ByteBuf}s of its streams, unless they have been retained. */
    @Override
    public void onDropped(Object value, boolean ofStream, Runnable discardHooks) {
        if (ofStream && value instanceof ByteBuf) {
            discardHooks.run();
        } else {
            PooledBuffers.release(value, discardHooks);
        }
    }
}
