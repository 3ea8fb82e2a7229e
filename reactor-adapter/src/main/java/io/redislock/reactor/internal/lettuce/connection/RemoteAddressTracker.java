package io.redislock.reactor.internal.lettuce.connection;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.api.StatefulConnection;
import java.net.SocketAddress;
import java.util.Map;
import java.util.WeakHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Records the remote address of each connection of a client, without reading a private field of Lettuce. It listens to
 * the whole client, because a listener can be added to a single connection only after that has connected.
 */
final class RemoteAddressTracker implements RedisConnectionStateListener {

    @GuardedBy("this")
    private final Map<Object, SocketAddress> addresses = new WeakHashMap<>();

    @Override
    public synchronized void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress address) {
        addresses.put(connection, address);
    }

    synchronized @Nullable SocketAddress lastAddressOf(StatefulConnection<?, ?> connection) {
        return addresses.get(connection);
    }
}
