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

/** The commands that delete a key only if it has a given value. */
// Lettuce has deprecated ProtocolKeyword.name(), which every enum implements.
@SuppressWarnings("deprecation")
public enum ConditionalDeleteCommand implements ProtocolKeyword {

    /** Redis 8.4 and later. */
    DELEX,
    /** Valkey 9 and later. */
    DELIFEQ;

    private final byte[] bytes = name().getBytes(StandardCharsets.US_ASCII);

    @Override
    public byte[] getBytes() {
        return bytes;
    }

    /** Tests whether the server knows this command and the ACL allows it. No lock has the probe's owner value. */
    public StoreRequest<Long> createProbeRequest(String key) {
        return new StoreRequest.Plain<>(this, key, ReplyType.INTEGER, arguments(key, "redislock:no-owner-7f3a9c51"));
    }

    /**
     * The request has the same results as {@link LockScript#RELEASE}, and falls back to that script if the server does
     * not accept the command.
     */
    public StoreRequest<Long> createReleaseRequest(String key, String value) {
        return new ReleaseRequest(key, value);
    }

    private RespArguments arguments(String key, String value) {
        return this == DELEX ? RespArguments.of(key, "IFEQ", value) : RespArguments.of(key, value);
    }

    private final class ReleaseRequest extends StoreRequest<Long> {

        /** Stands for the reply 0, which means an absent key or another owner. A GET then tells the two apart. */
        private static final String NOT_DELETED = "The key was not deleted";

        private final String value;

        ReleaseRequest(String key, String value) {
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
            return output != null && output == 0 ? ReleaseRequest.NOT_DELETED : null;
        }
    }

    /** Infers from the follow-up GET what the delete found: an absent key (0) or another owner (-1). */
    private static final class AbsentOrOtherOwnerOutput extends CommandOutput<String, String, Long> {

        private final String releasedOwner;

        AbsentOrOtherOwnerOutput(String releasedOwner) {
            super(StringCodec.UTF8, 0L);
            this.releasedOwner = releasedOwner;
        }

        @Override
        public void set(@Nullable ByteBuffer holder) {
            // A value of this process counts as absent, because a local waiter may have acquired the free key between
            // the delete and the GET.
            output = holder == null || OwnerTokens.hasSiblingOf(releasedOwner, codec.decodeValue(holder)) ? 0L : -1L;
        }
    }
}
