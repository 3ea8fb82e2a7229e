package io.redislock.spring.boot.internal.web;

import io.netty.channel.Channel;
import io.netty.channel.EventLoop;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import reactor.netty.channel.ChannelOperations;

/**
 * Keeps a keep-alive connection from hanging when a response completes some time after its body was sent. A client that
 * has a body of known length sends its next request while the lock is still being released, so Reactor Netty queues
 * that request. If the queued request is then answered synchronously, the Reactor Netty of Spring Boot 3.5 to 4.1 never
 * reads from the connection again.
 *
 * <p>Ending the response before the release would not do, because work that writes or streams its body under a lock
 * does not show when the last byte has left.
 */
final class KeepAlive {

    private KeepAlive() {
    }

    /**
     * Call this before the response has ended, when the request still has its channel. Call it whatever the headers
     * say, because Reactor Netty sets the length of a single buffer itself.
     */
    static void resumeReadingAfter(ServerHttpRequest request) {
        if (ServerHttpRequestDecorator.<Object>getNativeRequest(request) instanceof ChannelOperations<?, ?> open) {
            Channel channel = open.channel();
            if (channel.isRegistered()) {
                EventLoop loop = channel.eventLoop();
                // Read only after the queued request has started, because it cancels any earlier read. Its task is on
                // the event loop's queue by the time our first task runs, so our second runs after it.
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
