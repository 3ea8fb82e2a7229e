package io.redislock.reactor.internal.waiting;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.store.Ticket;
import java.time.Duration;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * One command of a caller that holds nothing yet, such as {@code take}. It counts as pending and goes through the
 * window, as an acquisition does.
 */
public final class SingleCall<T> extends Ticket {

    private final Function<Duration, Mono<T>> command;
    private final LockOptions options;
    private final Sinks.One<Duration> turn = Sinks.one();

    /** @param command makes the command for what is left of the timeout */
    public SingleCall(LockOptions options, Function<Duration, Mono<T>> command) {
        super(options.commandTimeout());
        this.options = options;
        this.command = command;
    }

    /** To be subscribed to once, at once, and never cancelled: use {@link #withdraw}. */
    public Mono<T> run(LockTable table, LockKey key, boolean isQuery) {
        return run(table, key, isQuery, UnaryOperator.identity());
    }

    /** @param sequel what follows the answer, outside the window but still counted as pending */
    public Mono<T> run(LockTable table, LockKey key, boolean isQuery, UnaryOperator<Mono<T>> sequel) {
        int weight = table.pending().weight(false);
        Throwable refusal = table.pending().begin(key, options, weight, isQuery ? PendingCalls.QUERY_RESERVE : 0);
        if (refusal != null) {
            return Mono.error(refusal);
        }
        enter(table.window(key), isQuery);
        return turn.asMono().flatMap(command)
                .doOnSuccess(answer -> leave())
                .doOnError(this::leave)
                .as(sequel)
                .doOnTerminate(() -> table.pending().end(weight));
    }

    @Override
    protected void send(Duration left) {
        turn.tryEmitValue(left);
    }

    @Override
    protected void notSent(Throwable failure) {
        turn.tryEmitError(failure);
    }
}
