package io.redislock.reactor.internal.lettuce.socket;

import io.lettuce.core.ConnectionBuilder;
import io.lettuce.core.api.StatefulConnection;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.util.AttributeKey;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Records the Netty channel of each connection, so that it can be found without reading a private field of Lettuce.
 * This works only for a client whose resources the library has built. For any other client, see
 * {@link HiddenField#channelOf}.
 *
 * <p>Lettuce passes each new channel to this customizer, but does not say which connection the channel belongs to. So
 * the library's Lettuce client stores each connection as an attribute of that connection's Netty bootstrap. Every
 * channel that the bootstrap creates inherits the attribute, also after a reconnect.
 */
public final class NettyChannelRegistry implements NettyCustomizer {

    private static final AttributeKey<Object> CONNECTION_ATTRIBUTE = AttributeKey.valueOf(NettyChannelRegistry.class,
            "connection");

    private final NettyCustomizer delegate;
    private final Map<Object, Channel> channels = new ConcurrentHashMap<>();

    public NettyChannelRegistry(NettyCustomizer delegate) {
        this.delegate = delegate;
    }

    /** The client must call this before it opens the connection. */
    public static void tagBootstrapWithConnection(ConnectionBuilder connectionBuilder) {
        connectionBuilder.bootstrap().attr(CONNECTION_ATTRIBUTE, connectionBuilder.connection());
    }

    @Override
    public void afterBootstrapInitialized(Bootstrap bootstrap) {
        delegate.afterBootstrapInitialized(bootstrap);
    }

    @Override
    public void afterChannelInitialized(Channel channel) {
        Object connection = channel.attr(CONNECTION_ATTRIBUTE).get();
        if (connection != null) {
            channels.put(connection, channel);
            channel.closeFuture().addListener(closed -> channels.remove(connection, channel));
        }
        delegate.afterChannelInitialized(channel);
    }

    /** Returns {@code null} if the connection has no socket, or its client has no registry. */
    static @Nullable Channel findChannel(StatefulConnection<?, ?> connection) {
        return connection.getResources().nettyCustomizer() instanceof NettyChannelRegistry registry
                ? registry.channels.get(connection) : null;
    }
}
