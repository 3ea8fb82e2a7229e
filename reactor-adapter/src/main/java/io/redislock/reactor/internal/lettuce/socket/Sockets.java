package io.redislock.reactor.internal.lettuce.socket;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulConnection;
import io.lettuce.core.api.StatefulRedisConnection;
import io.netty.channel.Channel;
import io.netty.channel.ChannelOption;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/** Names the address of a Lettuce connection, and closes such a connection. */
public final class Sockets {

    private Sockets() {
    }

    /** {@code RedisURI.toString()} is not used, because it blocks until it has the credentials. */
    public static String displayNameOf(RedisURI uri) {
        if (uri.getSentinelMasterId() != null) {
            return "The primary of " + WireText.shown(uri.getSentinelMasterId());
        }
        return uri.getSocket() != null ? uri.getSocket() : Redirection.address(uri);
    }

    public static Mono<StatefulRedisConnection<String, String>> closeIfCancelled(
            Supplier<Mono<StatefulRedisConnection<String, String>>> opening) {
        return closeIfCancelled(Sockets::closeConnection, null, opening);
    }

    /** If the subscriber cancels before the result arrives, the result is passed to {@code closing} instead. */
    public static <T> Mono<T> closeIfCancelled(Consumer<? super T> closing, @Nullable Scheduler scheduler,
            Supplier<Mono<T>> opening) {
        return new MonoDiscardOnCancel<>(() -> new MonoDiscardOnCancel.Source<>() {

            @Override
            public Mono<T> run() {
                return opening.get();
            }

            @Override
            public void abandon(T unwanted, ContextView context) {
                closing.accept(unwanted);
            }
        }, scheduler);
    }

    /** Starts closing at once, without waiting for a subscriber. */
    public static Mono<Void> closeConnection(StatefulConnection<String, String> connection) {
        // The client's shutdown may have closed the connection already, and Lettuce warns if it is closed twice.
        return isConnectionClosed(connection) ? Mono.empty() : Mono.fromFuture(connection.closeAsync(), true);
    }

    /**
     * Closes a connection so that nothing of what it has written arrives later. TCP goes on sending after a usual
     * close: when the network is back after some seconds, it can take as long again until the last bytes arrive. By
     * then their copies on another connection were answered, and the locks released. The late commands would take the
     * keys again, for no owner.
     */
    public static Mono<Void> closeAbruptly(StatefulRedisConnection<String, String> connection) {
        Channel channel = HiddenField.channelOf(connection);
        try {
            if (channel != null) {
                channel.config().setOption(ChannelOption.SO_LINGER, 0);
            }
        } catch (RuntimeException closed) {
            // The socket is gone already.
        }
        return closeConnection(connection);
    }

    public static boolean isConnectionClosed(@Nullable StatefulConnection<String, String> connection) {
        return connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed();
    }
}
