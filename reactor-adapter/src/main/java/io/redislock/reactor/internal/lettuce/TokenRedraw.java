package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.time.LibraryThreads;
import java.net.SocketAddress;

/** Draws the random part of owner tokens anew for each new connection, on a thread that may block. */
public final class TokenRedraw implements RedisConnectionStateListener {

    private final OwnerTokens tokens;

    public TokenRedraw(OwnerTokens tokens) {
        this.tokens = tokens;
    }

    @Override
    public void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress socketAddress) {
        now();
    }

    public void now() {
        LibraryThreads.connecting().schedule(tokens::redraw);
    }
}
