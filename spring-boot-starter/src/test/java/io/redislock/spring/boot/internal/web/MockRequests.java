package io.redislock.spring.boot.internal.web;

import io.netty.buffer.UnpooledByteBufAllocator;
import io.redislock.reactor.internal.work.EnclosingRequest;
import org.springframework.core.io.buffer.NettyDataBufferFactory;
import org.springframework.mock.http.server.reactive.MockServerHttpRequest;
import org.springframework.mock.http.server.reactive.MockServerHttpResponse;
import reactor.util.context.Context;

/** Requests without a server, which pass for Reactor Netty's. */
public final class MockRequests {

    private MockRequests() {
    }

    public static LockedRequest post() {
        return postOn(null);
    }

    static LockedRequest postOn(RequestLoop loop) {
        MockServerHttpResponse response =
                new MockServerHttpResponse(new NettyDataBufferFactory(UnpooledByteBufAllocator.DEFAULT));
        return new LockedRequest(new DisconnectRule(MockServerHttpRequest.post("/").build(), response, () -> null),
                new DroppedBody(), loop, loss -> { });
    }

    public static Context contextOf(LockedRequest request) {
        return Context.of(EnclosingRequest.Provider.class, (EnclosingRequest.Provider) () -> request);
    }
}
