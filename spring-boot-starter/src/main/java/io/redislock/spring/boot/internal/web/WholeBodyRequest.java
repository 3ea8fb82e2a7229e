package io.redislock.spring.boot.internal.web;

import io.redislock.reactor.internal.work.RequestWork;
import java.io.EOFException;
import java.util.concurrent.atomic.AtomicLong;
import org.springframework.core.io.buffer.DataBuffer;
import org.springframework.http.HttpHeaders;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import reactor.core.Exceptions;
import reactor.core.publisher.Flux;

/**
 * Fails a body that was cut off. After a disconnect or the response, Reactor Netty drops what is still unread, and then
 * completes the body as if it were whole. Work that outlasts its request would take it for an empty or a short one.
 *
 * <p>The error is an {@link EOFException}, which Spring recognizes as a disconnect and does not log.
 */
final class WholeBodyRequest extends ServerHttpRequestDecorator {

    private final RequestWork work;
    /** Negative if the length was not declared. */
    private final long length;
    private final AtomicLong received = new AtomicLong();

    private WholeBodyRequest(ServerHttpRequest request, RequestWork work, long length) {
        super(request);
        this.work = work;
        this.length = length;
    }

    static ServerHttpRequest of(ServerHttpRequest request, RequestWork work) {
        HttpHeaders headers = request.getHeaders();
        long length = headers.getContentLength();
        if (length <= 0 && headers.getFirst(HttpHeaders.TRANSFER_ENCODING) == null) {
            return request;
        }
        // The copy is an AbstractServerHttpRequest again, without which the request would have no attributes.
        return new WholeBodyRequest(request, work, length).mutate().build();
    }

    @Override
    public Flux<DataBuffer> getBody() {
        return super.getBody().doOnNext(buffer -> received.addAndGet(buffer.readableByteCount()))
                .doOnComplete(this::failIfCutOff);
    }

    private void failIfCutOff() {
        if (work.hasBegun() && work.isAbandoned() && received.get() != length) {
            throw Exceptions.propagate(new EOFException("The request was over before its body was read"));
        }
    }
}
