package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.CommandListenerWriter;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisChannelWriter;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.protocol.CommandExpiryWriter;
import io.netty.channel.Channel;
import io.netty.channel.ChannelOption;
import org.jspecify.annotations.Nullable;

/**
 * Closes a connection so that nothing of what it has written arrives later. TCP goes on sending after a usual close:
 * when the network is back after some seconds, it can take as long again until the last bytes arrive. By then their
 * copies on another connection were answered, and the locks released. The late commands would take the keys again, for
 * no owner.
 */
final class AbruptClose {

    private AbruptClose() {
    }

    static void close(StatefulRedisConnection<?, ?> connection) {
        try {
            Channel channel = channelOf(connection);
            if (channel != null) {
                channel.config().setOption(ChannelOption.SO_LINGER, 0);
            }
        } catch (RuntimeException changed) {
            // Another version of Lettuce: then the close is a usual one.
        }
        connection.closeAsync();
    }

    private static @Nullable Channel channelOf(StatefulRedisConnection<?, ?> connection) {
        RedisChannelWriter writer = ((RedisChannelHandler<?, ?>) connection).getChannelWriter();
        if (writer instanceof CommandListenerWriter outer) {
            writer = outer.getDelegate();
        }
        if (writer instanceof CommandExpiryWriter outer) {
            writer = outer.getDelegate();
        }
        return (Channel) HiddenField.CHANNEL.of(writer, "the channel of a connection");
    }
}
