package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.Base16;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Wraps a lock's Lua script so that it also notifies the lock's waiters through Pub/Sub. The message is published if
 * the script returns 1, or a table with the field {@code freed} set. A failure to publish does not change the script's
 * reply.
 *
 * <p>A separate PUBLISH would cost an extra round trip. It could not be pipelined, because it might overtake a script
 * that is redirected or sent again.
 */
public final class PublishingScript {

    private final String source;
    private final String sha1;

    /**
     * The command, PUBLISH or SPUBLISH, is written into the script instead of being passed as an argument, because some
     * proxies accept only literal command names.
     */
    public PublishingScript(String body, String command) {
        this.source = "local function change()\n" + body + "\nend\nlocal reply = change()\n"
                + "if reply == 1 or type(reply) == 'table' and reply.freed then\n"
                + "redis.pcall('" + command + "', ARGV[#ARGV - 1], ARGV[#ARGV]) end\nreturn reply";
        this.sha1 = Base16.digest(source.getBytes(StandardCharsets.UTF_8));
    }

    public <R> StoreRequest<R> createRequest(String key, String[] values, ReplyType<R> output, String channel,
            String message) {
        String[] all = Arrays.copyOf(values, values.length + 2);
        all[values.length] = channel;
        all[values.length + 1] = message;
        return new ScriptRequestWithOneRetry<>(key, all, output);
    }

    /**
     * Sends the script once more after an unrecognized error. Otherwise a brief fault would be mistaken for a server
     * that forbids publishing from scripts, and the library would stop publishing.
     */
    private final class ScriptRequestWithOneRetry<R> extends StoreRequest.Script<R> {

        private volatile boolean retried;

        ScriptRequestWithOneRetry(String key, String[] values, ReplyType<R> output) {
            super(source, sha1, key, List.of(), values, output);
        }

        @Override
        public @Nullable StoreCommand<R> reworded(StoreCommand<R> rejected, String error,
                StoreCommand.Listener<R> listener) {
            if (retried || RedisErrorKind.of(error) != RedisErrorKind.OTHER) {
                return super.reworded(rejected, error, listener);
            }
            retried = true;
            return command(listener);
        }
    }
}
