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

/** Creates the Lettuce outputs that decode one type of reply. Each command needs a new output. */
public interface ReplyType<R> {

    ReplyType<Long> INTEGER = () -> new IntegerOutput<>(StringCodec.UTF8);
    ReplyType<String> STATUS = () -> new StatusOutput<>(StringCodec.UTF8);

    ReplyType<Optional<String>> VALUE = () -> new CommandOutput<>(StringCodec.UTF8, Optional.empty()) {
        @Override
        public void set(@Nullable ByteBuffer value) {
            output = Optional.ofNullable(value).map(codec::decodeValue);
        }
    };

    /**
     * If a disconnect cuts a reply off, Lettuce resends the command and decodes the second reply into the same output.
     * Lettuce's own output for lists would append it to the partial first one, so this one starts a new list.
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

    CommandOutput<String, String, R> createOutput();
}
