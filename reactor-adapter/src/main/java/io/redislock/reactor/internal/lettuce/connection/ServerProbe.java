package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.ArrayOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Finds out whether a server calls itself a replica, and whether it accepts writes, which its role does not tell. */
final class ServerProbe {

    /**
     * A script that does nothing, but counts as a write. Redis 7 and later reject it whenever they reject writes.
     *
     * <p>Redis 6.2 cannot compile the script's first line, and replies with an error. Sending the script is still
     * useful there: during {@code CLIENT PAUSE WRITE}, Redis delays that reply, so the probe waits until writes resume.
     */
    private static final String MAY_WRITE_SCRIPT = "#!lua flags=allow-oom\nreturn 1";

    private ServerProbe() {
    }

    /** Returns "master" or "replica", or {@code null} under RESP2. */
    static @Nullable String roleInHandshake(StatefulRedisConnection<String, String> connection) {
        return connection instanceof StatefulRedisConnectionImpl<?, ?> known
                ? known.getConnectionState().getRole() : null;
    }

    /**
     * Emits false if the server does not tell. If the socket breaks, closes the connection and completes empty. The
     * handshake of RESP3 has the answer. Under RESP2, the probe sends HELLO, which needs no permission, or else ROLE,
     * for Redis 5.
     */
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
        return askForRole(LettuceReactiveApiShim.commandsOf(connection))
                // Lettuce may fail the command before it reports the break.
                .onErrorComplete(failure -> failure instanceof IOException || !connection.isOpen())
                .takeUntilOther(broken.asMono())
                .doFirst(() -> connection.addListener(onBreak))
                .doFinally(end -> connection.removeListener(onBreak))
                .switchIfEmpty(Mono.fromRunnable(() -> Sockets.closeConnection(connection)));
    }

    private static Mono<Boolean> askForRole(RedisReactiveCommands<String, String> redis) {
        // Redis 6.0 requires the version.
        return redis.<Object>dispatch(CommandType.HELLO, new ArrayOutput<>(StringCodec.UTF8),
                        new CommandArgs<>(StringCodec.UTF8).add(2))
                .onErrorResume(ServerProbe::isInconclusiveError,
                        unknown -> redis.dispatch(CommandType.ROLE, new ArrayOutput<>(StringCodec.UTF8)))
                .onErrorComplete(ServerProbe::isInconclusiveError)
                .any(reply -> reply instanceof List<?> all && (all.contains("replica") || all.contains("slave")));
    }

    /**
     * Completes if the server accepts writes, and fails with the server's error if it rejects them. Waits for as long
     * as the server has paused writes. Also completes if none of the checks gives a clear answer.
     *
     * <p>The probe tries these checks in order. It moves to the next check only after an error that says nothing about
     * writes, such as NOPERM or MOVED.
     * <ol>
     * <li>It deletes a key that is never set.
     * <li>It runs a script that has no keys, but is declared as a possible write.
     * <li>It reads the server's role from the reply to HELLO, which needs no permission.
     * </ol>
     */
    static Mono<Void> requireWritable(RedisReactiveCommands<String, String> redis, String unusedKey) {
        return Mono.defer(() -> redis.del(unusedKey).then())
                .onErrorResume(ServerProbe::isInconclusiveError,
                        error -> redis.eval(MAY_WRITE_SCRIPT, ScriptOutputType.INTEGER).then())
                .onErrorResume(ServerProbe::isInconclusiveError, error -> requireNotReplica(redis))
                .onErrorComplete(ServerProbe::isInconclusiveError);
    }

    private static Mono<Void> requireNotReplica(RedisReactiveCommands<String, String> redis) {
        return redis.<Object>dispatch(CommandType.HELLO, new ArrayOutput<>(StringCodec.UTF8))
                .filter(reply -> reply instanceof List<?> fields && fields.contains("replica"))
                .flatMap(reply -> Mono.error(new RedisCommandExecutionException("READONLY The server is a replica")))
                .then();
    }

    /** An error reply is inconclusive if a healthy primary could give it too. */
    static boolean isInconclusiveError(Throwable failure) {
        RedisErrorKind kind = RedisErrorKind.of(failure);
        return failure instanceof RedisCommandExecutionException && !kind.isServerNotWritable()
                && kind != RedisErrorKind.BUSY;
    }
}
