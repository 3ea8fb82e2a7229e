package io.redislock.reactor.internal.lettuce.sentinel;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisException;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.tracing.TraceContext;
import io.lettuce.core.tracing.TraceContextProvider;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * A SENTINEL command that Lettuce does not trace. The library polls each Sentinel twice a second, so tracing spans
 * would only be noise.
 *
 * <p>Lettuce traces only commands that implement {@code CompleteableCommand}. This class therefore does not implement
 * that interface, and delivers the reply through its own {@code Mono}. One limit remains: a client with a
 * {@code CommandListener} wraps every command, and so traces this one too.
 */
public final class UntracedSentinelCommand<T> extends Command<String, String, T> implements TraceContextProvider {

    private final Sinks.One<T> reply = Sinks.one();

    UntracedSentinelCommand(String subcommand, String primaryName, CommandOutput<String, String, T> output) {
        super(CommandType.SENTINEL, output, new CommandArgs<>(StringCodec.UTF8).add(subcommand).addValue(primaryName));
    }

    /** A failure that arrives after the subscriber has cancelled is ignored. */
    Mono<T> reply() {
        return reply.asMono();
    }

    /** Without this dummy context, Lettuce would wrap the command in another one, and trace that wrapper. */
    @Override
    public TraceContext getTraceContext() {
        return TraceContext.EMPTY;
    }

    @Override
    public void complete() {
        super.complete();
        if (getOutput().hasError()) {
            reply.tryEmitError(new RedisCommandExecutionException(getError()));
        } else {
            reply.tryEmitValue(get());
        }
    }

    @Override
    public boolean completeExceptionally(Throwable failure) {
        boolean completed = super.completeExceptionally(failure);
        reply.tryEmitError(failure);
        return completed;
    }

    @Override
    public void cancel() {
        super.cancel();
        reply.tryEmitError(new RedisException("The connection was closed"));
    }
}
