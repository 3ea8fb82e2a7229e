package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.ArrayOutput;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import java.util.List;
import reactor.core.publisher.Mono;

/**
 * Finds out whether a server accepts writes, which its role alone does not tell. The probe tries these checks in order.
 * It moves to the next check only after an error that says nothing about writes, such as NOPERM or MOVED.
 * <ol>
 * <li>It deletes a key that is never set.
 * <li>It runs a script that has no keys, but is declared as a possible write.
 * <li>It reads the server's role from the reply to HELLO, which needs no permission.
 * </ol>
 */
final class WriteProbe {

    /**
     * A script that does nothing, but counts as a write. Redis 7 and later reject it whenever they reject writes.
     *
     * <p>Redis 6.2 cannot compile the script's first line, and replies with an error. Sending the script is still
     * useful there: during {@code CLIENT PAUSE WRITE}, Redis delays that reply, so the probe waits until writes resume.
     */
    private static final String MAY_WRITE_SCRIPT = "#!lua flags=allow-oom\nreturn 1";

    private WriteProbe() {
    }

    /**
     * Completes if the server accepts writes, and fails with the server's error if it rejects them. Waits for as long
     * as the server has paused writes. Also completes if none of the checks gives a clear answer.
     */
    static Mono<Void> requireWritable(RedisReactiveCommands<String, String> redis, String unusedKey) {
        return Mono.defer(() -> redis.del(unusedKey).then())
                .onErrorResume(WriteProbe::isInconclusiveError,
                        error -> redis.eval(MAY_WRITE_SCRIPT, ScriptOutputType.INTEGER).then())
                .onErrorResume(WriteProbe::isInconclusiveError, error -> requireNotReplica(redis))
                .onErrorComplete(WriteProbe::isInconclusiveError);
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
