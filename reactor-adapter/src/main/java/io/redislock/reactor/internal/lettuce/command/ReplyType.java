package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.IntegerOutput;
import io.lettuce.core.output.StatusOutput;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Decodes one kind of reply. Each command needs a new output. */
public interface ReplyType<R> {

    ReplyType<Long> INTEGER = () -> new IntegerOutput<>(StringCodec.UTF8);
    ReplyType<String> STATUS = () -> new StatusOutput<>(StringCodec.UTF8);

    /** A string or nil, as GET answers. */
    ReplyType<Optional<String>> VALUE = () -> new CommandOutput<>(StringCodec.UTF8, Optional.empty()) {
        @Override
        public void set(@Nullable ByteBuffer value) {
            output = Optional.ofNullable(value).map(codec::decodeValue);
        }
    };

    /**
     * Each reply starts a new list, because a command whose reply broke off is sent again with the same output.
     * Lettuce's own list would keep the first part, and so shift every integer of the second reply.
     */
    ReplyType<List<Long>> INTEGERS = () -> new CommandOutput<>(StringCodec.UTF8, List.of()) {
        @Override
        public void multiArray(int count) {
            output = new ArrayList<>();
        }

        @Override
        public void set(long integer) {
            output.add(integer);
        }
    };

    CommandOutput<String, String, R> create();
}
