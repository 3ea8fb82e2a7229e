package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.ArrayOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * Finds out whether a server calls itself a replica. The handshake of RESP3 has the answer. Under RESP2, the probe
 * sends HELLO, which needs no permission, or else ROLE, for Redis 5.
 */
final class RoleProbe {

    private RoleProbe() {
    }

    /** Returns "master" or "replica", or {@code null} under RESP2. */
    static @Nullable String roleInHandshake(StatefulRedisConnection<String, String> connection) {
        return connection instanceof StatefulRedisConnectionImpl<?, ?> known
                ? known.getConnectionState().getRole() : null;
    }

    /** Emits false if the server does not tell. If the socket breaks, closes the connection and completes empty. */
    static Mono<Boolean> isReplica(StatefulRedisConnection<String, String> connection) {
        String role = roleInHandshake(connection);
        if (role != null) {
            return Mono.just(role.equals("replica"));
        }
        Sinks.Empty<Void> broken = Sinks.empty();
        RedisConnectionStateListener onBreak = new RedisConnectionStateListener() {

            @Override
            public void onRedisDisconnected(RedisChannelHandler<?, ?> handler) {
                broken.tryEmitEmpty();
            }
        };
        return ask(LettuceReactiveApiShim.commandsOf(connection))
                // Lettuce may fail the command before it reports the break.
                .onErrorComplete(failure -> failure instanceof IOException || !connection.isOpen())
                .takeUntilOther(broken.asMono())
                .doFirst(() -> connection.addListener(onBreak))
                .doFinally(end -> connection.removeListener(onBreak))
                .switchIfEmpty(Mono.fromRunnable(() -> RedisEndpointConnector.closeConnection(connection)));
    }

    private static Mono<Boolean> ask(RedisReactiveCommands<String, String> redis) {
        // Redis 6.0 requires the version.
        return redis.<Object>dispatch(CommandType.HELLO, new ArrayOutput<>(StringCodec.UTF8),
                        new CommandArgs<>(StringCodec.UTF8).add(2))
                .onErrorResume(WriteProbe::isInconclusiveError,
                        unknown -> redis.dispatch(CommandType.ROLE, new ArrayOutput<>(StringCodec.UTF8)))
                .onErrorComplete(WriteProbe::isInconclusiveError)
                .any(reply -> reply instanceof List<?> all && (all.contains("replica") || all.contains("slave")));
    }
}
