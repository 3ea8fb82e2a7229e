package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.api.StatefulRedisConnection;
import java.net.SocketAddress;

/** Runs an action for a connection's present socket, and again after each reconnect. */
public record OnEachSocket(Runnable action) implements RedisConnectionStateListener {

    public void attachTo(StatefulRedisConnection<String, String> connection) {
        connection.addListener(this);
        action.run();
    }

    @Override
    public void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress address) {
        action.run();
    }
}
