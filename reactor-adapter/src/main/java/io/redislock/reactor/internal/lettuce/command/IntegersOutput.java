package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import java.util.ArrayList;
import java.util.List;

/**
 * A list of integers. Each reply starts a new list, because a command whose reply broke off is sent again with the same
 * output. Lettuce's own list would keep the first part, and so shift every integer of the second reply.
 */
final class IntegersOutput extends CommandOutput<String, String, List<Long>> {

    IntegersOutput() {
        super(StringCodec.UTF8, List.of());
    }

    @Override
    public void multiArray(int count) {
        output = new ArrayList<>();
    }

    @Override
    public void set(long integer) {
        output.add(integer);
    }
}
