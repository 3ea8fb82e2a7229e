package io.redislock.faults;

import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.group.ChannelGroup;
import io.netty.channel.group.DefaultChannelGroup;
import io.netty.util.ReferenceCountUtil;
import io.netty.util.concurrent.GlobalEventExecutor;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/**
 * Delays all that a client process receives from Redis. Unlike a proxy, it also covers the addresses that the client
 * learns from a Cluster or a Sentinel.
 */
final class LatencyInjector implements NettyCustomizer {

    static final Duration MAX_ROUND_TRIP = Duration.ofMillis(700);

    private final ChannelGroup channels = new DefaultChannelGroup(GlobalEventExecutor.INSTANCE);
    private volatile int millis;

    void setRoundTripMillis(int millis) {
        this.millis = millis;
    }

    /** Closes all connections, so that the handshakes have to cover the distance too. */
    void disconnect() {
        channels.close();
    }

    @Override
    public void afterChannelInitialized(Channel channel) {
        channels.add(channel);
        channel.pipeline().addFirst(new DelayedReads());
    }

    private final class DelayedReads extends ChannelInboundHandlerAdapter {

        private final Queue<Object> delayedBytes = new ArrayDeque<>();

        @Override
        public void channelRead(ChannelHandlerContext context, Object bytes) {
            if (millis == 0 && delayedBytes.isEmpty()) {
                context.fireChannelRead(bytes);
            } else {
                delayedBytes.add(bytes);
                context.executor().schedule(() -> deliverOldest(context), millis, TimeUnit.MILLISECONDS);
            }
        }

        /** Whichever timer fires: the order of the bytes must survive a change of the delay. */
        private void deliverOldest(ChannelHandlerContext context) {
            if (context.channel().isActive()) {
                context.fireChannelRead(delayedBytes.remove()).fireChannelReadComplete();
            }
        }

        /** The timers cannot do this, because a shutdown cancels them. */
        @Override
        public void handlerRemoved(ChannelHandlerContext context) {
            delayedBytes.forEach(ReferenceCountUtil::release);
            delayedBytes.clear();
        }
    }
}
