package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.thread.LibraryThreads;
import java.net.SocketAddress;

/** Draws the random part of owner tokens anew for each new socket, on a thread that may block. */
public record TokenRedraw(OwnerTokens tokens) implements RedisConnectionStateListener {

    public void opened(StatefulRedisConnection<String, String> connection) {
        connection.addListener(this);
        LibraryThreads.blockingTaskScheduler().schedule(tokens::redraw);
    }

    @Override
    public void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress socketAddress) {
        LibraryThreads.blockingTaskScheduler().schedule(tokens::redraw);
    }
}
