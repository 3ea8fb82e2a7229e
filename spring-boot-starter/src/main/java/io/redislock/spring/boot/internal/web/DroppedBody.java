package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.work.SubscriberChain;
import io.redislock.spring.boot.internal.HiddenFields;
import java.lang.reflect.Field;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import org.springframework.core.io.buffer.DataBuffer;
import org.springframework.core.io.buffer.DataBufferUtils;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.http.server.reactive.ServerHttpResponseDecorator;
import org.springframework.util.ReflectionUtils;
import reactor.core.CoreSubscriber;
import reactor.core.Scannable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

/**
 * A commit action that finds a streamed response body which the server has not subscribed to, or not read to its end.
 *
 * <p>Spring takes a stream's first element before it hands the stream to the server. If the connection has just closed,
 * or another commit action fails, the server never subscribes. Spring before 7.1 then does not cancel the stream, so a
 * lock around it would be renewed for an hour.
 *
 * <p>Each request gets this action before any other. Adding it at the first lock call would be too late: the commit may
 * have begun, and another thread may be using the response's list of actions.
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
    void cancelIfUnread(ServerHttpResponse response) {
        if (findStream(Objects::isNull) instanceof Subscription body) {
            try {
                ServerHttpResponseDecorator.getNativeResponse(response);
            } catch (IllegalStateException | IllegalArgumentException noServer) {
                return; // WebTestClient reads the body after the request has ended.
            }
            body.cancel();
        }
    }

    /**
     * Reads the body in place of the server, and releases its buffers. Return the result from a later commit action,
     * and cancel the request before the server writes. Returns {@code null} unless the body is an unread stream.
     */
    @Nullable Mono<Void> prepareDrain() {
        if (!(findStream(Objects::isNull) instanceof Publisher<?> body)) {
            return null;
        }
        return Flux.from(body).concatMap(item -> item instanceof Publisher<?> flushed ? flushed : Mono.just(item))
                .ofType(DataBuffer.class).doOnNext(DataBufferUtils::release).onErrorComplete().then();
    }

    /** Whether the body is a stream that has neither completed nor failed. Ask once the response is committed. */
    boolean isUnfinishedStream() {
        // The subscribers of hooks stand before the server's own, and report no state.
        Function<Object, @Nullable Object> ended = link -> Scannable.from(link).scanUnsafe(Scannable.Attr.TERMINATED);
        return findStream(reader -> reader == null || !Boolean.TRUE.equals(ended.apply(
                SubscriberChain.DOWNSTREAM.walkUntil(reader, link -> ended.apply(link) != null)))) != null;
    }

    private @Nullable Object findStream(Predicate<@Nullable Object> withReader) {
        Object start = commit;
        Field body = HiddenFields.RESPONSE_BODY;
        Field reader = HiddenFields.RESPONSE_BODY_READER;
        if (start == null || body == null || reader == null) {
            return null;
        }
        Class<?> writeType = body.getDeclaringClass();
        Object write = SubscriberChain.DOWNSTREAM.walkUntil(start, writeType::isInstance);
        Object found = writeType.isInstance(write) ? ReflectionUtils.getField(body, write) : null;
        return found != null && withReader.test(ReflectionUtils.getField(reader, found)) ? found : null;
    }
}
