package io.redislock.reactor.internal.overload;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.Function;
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
        super(options.commandTimeout(), 0);
        this.options = options;
        this.command = command;
    }

    /**
     * To be subscribed to once, and never cancelled: use {@link #withdraw}.
     *
     * @param sequel what follows the answer, outside the window but still counted as pending
     */
    public Mono<T> run(Admission admission, LockKey key, Admission.Origin origin,
            BiFunction<Mono<T>, Duration, Mono<T>> sequel) {
        return Mono.using(() -> admission.admit(key, options, origin, 0), slot -> {
            admission.send(this, key, origin, false);
            return turn.asMono().flatMap(left ->
                    sequel.apply(command.apply(left).doOnSuccess(answer -> leave()).doOnError(this::leave), left));
        }, admission::end);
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
