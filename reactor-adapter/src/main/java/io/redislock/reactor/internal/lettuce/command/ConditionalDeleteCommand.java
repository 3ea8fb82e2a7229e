package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.IntegerOutput;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.redislock.internal.protocol.LockScript;
import io.redislock.internal.protocol.OwnerTokens;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The commands that delete a key only if it has a given value. They release a lock in a fraction of the server time
 * that the release script takes.
 */
// The deprecation warning is suppressed because this enum cannot avoid it. Lettuce has deprecated
// ProtocolKeyword.name(), and every enum implements that method automatically, through Enum.name().
@SuppressWarnings("deprecation")
public enum ConditionalDeleteCommand implements ProtocolKeyword {

    /** The conditional delete of Redis 8.4 and later. */
    DELEX,
    /** The conditional delete of Valkey 9 and later. */
    DELIFEQ;

    private final byte[] bytes = name().getBytes(StandardCharsets.US_ASCII);

    @Override
    public byte[] getBytes() {
        return bytes;
    }

    /**
     * Creates a request that tests whether the server knows this command and the user may run it. The request deletes
     * nothing, because it names an owner value that no lock has.
     */
    public StoreRequest<Long> createProbeRequest(String key) {
        return new StoreRequest.Plain<>(this, key, ReplyType.INTEGER, arguments(key, "redislock:no-owner-7f3a9c51"));
    }

    /**
     * Creates a request that releases a lock with this command. It has the same results as {@link LockScript#RELEASE},
     * and falls back to that script if the server does not accept the command.
     */
    public StoreRequest<Long> createReleaseRequest(String key, String value) {
        return new ReleaseRequestWithScriptFallback(key, value);
    }

    private RespArguments arguments(String key, String value) {
        return this == DELEX ? RespArguments.of(key, "IFEQ", value) : RespArguments.of(key, value);
    }

    private final class ReleaseRequestWithScriptFallback extends StoreRequest<Long> {

        /**
         * The error message that the library makes up when a conditional delete has deleted nothing. Redis replies 0
         * both for an absent key and for a key with another owner. On seeing this message, the library sends a GET to
         * tell the two cases apart.
         */
        private static final String NOT_DELETED = "The key was not deleted";

        private final String value;

        ReleaseRequestWithScriptFallback(String key, String value) {
            super(key);
            this.value = value;
        }

        @Override
        public StoreCommand<Long> command(StoreCommand.Listener<Long> listener) {
            return new StoreCommand<>(ConditionalDeleteCommand.this, new DeleteCountOutput(), arguments(key(), value),
                    listener);
        }

        @Override
        public @Nullable StoreCommand<Long> reworded(StoreCommand<Long> rejected, String error,
                StoreCommand.Listener<Long> listener) {
            if (error.equals(NOT_DELETED)) {
                return new StoreCommand<>(CommandType.GET, new AbsentOrOtherOwnerOutput(value), RespArguments.of(key()),
                        listener);
            }
            StoreRequest<Long> script = script(LockScript.RELEASE, key(), value);
            RedisErrorKind kind = RedisErrorKind.of(error);
            if (rejected.getType() != ConditionalDeleteCommand.this) {
                return script.reworded(rejected, error, listener);
            }
            return kind.isUnsupportedOrDenied() || kind == RedisErrorKind.OTHER ? script.command(listener) : null;
        }
    }

    private static final class DeleteCountOutput extends IntegerOutput<String, String>
            implements PossiblyInconclusiveOutput {

        DeleteCountOutput() {
            super(StringCodec.UTF8);
        }

        @Override
        public @Nullable String inconclusiveReason() {
            return output != null && output == 0 ? ReleaseRequestWithScriptFallback.NOT_DELETED : null;
        }
    }

    /**
     * Decodes the GET that follows a conditional delete which deleted nothing. The result says why the delete failed: 0
     * means that the key was absent, and -1 means that it had another owner.
     */
    private static final class AbsentOrOtherOwnerOutput extends CommandOutput<String, String, Long> {

        private final String releasedOwner;

        AbsentOrOtherOwnerOutput(String releasedOwner) {
            super(StringCodec.UTF8, 0L);
            this.releasedOwner = releasedOwner;
        }

        @Override
        public void set(@Nullable ByteBuffer holder) {
            // A conditional delete has deleted nothing, and a later GET has now read the key. Infer from the GET's
            // reply what the delete found:
            // - No value: assume that the key was absent (0).
            // - A value that this process wrote: also assume that the key was absent (0). A waiter in this process may
            //   have acquired the free key between the delete and the GET.
            // - Any other value: assume that the key had another owner (-1).
            output = holder == null || OwnerTokens.hasSiblingOf(releasedOwner, codec.decodeValue(holder)) ? 0L : -1L;
        }
    }
}
