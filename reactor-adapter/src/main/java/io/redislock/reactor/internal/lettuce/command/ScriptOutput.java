package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.IntegerOutput;
import java.util.List;

/** Decodes the reply of a script. Each command needs a new output. */
public interface ScriptOutput<R> {

    ScriptOutput<Long> INTEGER = () -> new IntegerOutput<>(StringCodec.UTF8);
    ScriptOutput<List<Long>> INTEGERS = IntegersOutput::new;

    CommandOutput<String, String, R> create();
}
