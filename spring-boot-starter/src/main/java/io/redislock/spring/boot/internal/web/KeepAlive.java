package io.redislock.spring.boot.internal.web;

import io.netty.channel.Channel;
import io.netty.channel.EventLoop;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import reactor.netty.channel.ChannelOperations;

/**
 * Keeps a connection reading after a response that ends later than its body. A client that has a body of known length
 * sends its next request while the lock is still being released, so Reactor Netty queues that request. If it is then
 * answered synchronously, the versions in Spring Boot 3.5 to 4.1 never ask the connection for another.
 *
 * <p>Ending the response before the release would not do, because work that writes or streams its body under a lock
 * does not show when the last byte has left.
 */
final class KeepAlive {

    private KeepAlive() {
    }

    /** Call this before the response has ended, when the request still has its channel. */
    static void resumeReadingAfter(ServerHttpRequest request) {
        if (ServerHttpRequestDecorator.<Object>getNativeRequest(request) instanceof ChannelOperations<?, ?> open) {
            Channel channel = open.channel();
            if (channel.isRegistered()) {
                EventLoop loop = channel.eventLoop();
                // The queued request cancels any earlier read. Its task is in the loop's queue by the first hop.
                open.onTerminate().onErrorComplete().subscribe(null, null,
                        () -> runLater(channel, loop, () -> runLater(channel, loop, channel::read)));
            }
        }
    }

    private static void runLater(Channel channel, EventLoop loop, Runnable task) {
        if (channel.isActive()) {
            loop.execute(task);
        }
    }
}
