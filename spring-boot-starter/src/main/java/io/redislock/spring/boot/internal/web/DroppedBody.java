package io.redislock.spring.boot.internal.web;

import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import org.springframework.http.server.reactive.ChannelSendOperator;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.http.server.reactive.ServerHttpResponseDecorator;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Scannable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

/**
 * A commit action that finds the subscription to a streamed response body, to cancel it if the server drops it.
 *
 * <p>Spring takes a stream's first element before it hands the stream to the server. If the connection has just closed,
 * Reactor Netty fails the write without subscribing, and that failure ends the request before the server's cancel
 * arrives. The stream is then never cancelled, so a lock around it would be renewed for an hour.
 *
 * <p>A decorator of the response would be simpler, but applications cast the response to the server's own types.
 */
final class DroppedBody extends Mono<Void> {

    private volatile @Nullable Object commit;

    @Override
    public void subscribe(CoreSubscriber<? super Void> subscriber) {
        commit = subscriber;
        Operators.complete(subscriber);
    }

    /** Call this once the request has ended or been cancelled. */
    void cancelIfDisconnected(ServerHttpResponse response) {
        Object subscriber = commit;
        if (subscriber == null || !isDisconnected(response)) {
            return;
        }
        while (subscriber instanceof Scannable operator) {
            subscriber = operator.scanUnsafe(Scannable.Attr.ACTUAL);
        }
        if (subscriber instanceof Subscription body && body.getClass().getNestHost() == ChannelSendOperator.class) {
            body.cancel();
        }
    }

    private static boolean isDisconnected(ServerHttpResponse response) {
        Object connection = ServerHttpResponseDecorator.getNativeResponse(response);
        return connection instanceof Disposable channel && channel.isDisposed();
    }
}
