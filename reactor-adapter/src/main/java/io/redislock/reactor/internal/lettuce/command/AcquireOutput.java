package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.IntegerOutput;
import io.redislock.internal.protocol.SharingMode;
import java.nio.ByteBuffer;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * What SET .. NX GET and the PTTL after it answer, as the acquire script says it. No command can come between the two
 * parts of a script, but one of another client can come between these:
 * <pre>
 *   SET              PTTL        means
 *   nil, or ours     any but -2  acquired
 *   another value    any but -2  busy
 *   another value    an error    unclear: the key is not watched, and its end is not known
 *   any              -2          unclear: deleted in between, or a proxy has sent PTTL to a replica that lags
 * </pre>
 */
final class AcquireOutput extends CommandOutput<String, String, Long> implements PossiblyInconclusiveOutput {

    /** Stands for an error, so that the script is sent, which can also read the value of a shared key. */
    static final String UNCLEAR = "The key has readers or permits, or PTTL has failed or has not found the key";

    private static final long ACQUIRED = -3;
    private static final long NO_EXPIRY = -1;
    private static final long ABSENT = -2;

    private final String token;
    private final CommandOutput<String, String, Long> remaining = new IntegerOutput<>(StringCodec.UTF8) {
        @Override
        public void set(@Nullable ByteBuffer text) {
            super.set(text);
            if (output == null) {
                throw new UnsupportedOperationException("PTTL answers only numbers");
            }
        }
    };
    private boolean acquired;
    private boolean shared;

    AcquireOutput(String token) {
        super(StringCodec.UTF8, null);
        this.token = token;
    }

    /** For the answer to PTTL. */
    CommandOutput<String, String, Long> remaining() {
        return remaining;
    }

    /** @param holder the value that the key had; {@code null} when it was absent */
    @Override
    public void set(@Nullable ByteBuffer holder) {
        String value = holder == null ? token : codec.decodeValue(holder);
        acquired = token.equals(value);
        shared = value.startsWith(SharingMode.VALUE_PREFIX);
    }

    @Override
    public @Nullable String inconclusiveReason() {
        boolean unclear = shared || !acquired && remaining.hasError() || Objects.equals(remaining.get(), ABSENT);
        return unclear ? UNCLEAR : null;
    }

    @Override
    public boolean hasCommandChangedKey() {
        return acquired;
    }

    @Override
    public Long get() {
        Long left = remaining.get(); // null after an error: the slot moved away in between
        if (left != null && left == ABSENT) {
            return 0L;
        }
        return acquired ? ACQUIRED : left == null ? NO_EXPIRY : left;
    }
}
