package io.redislock.reactor.internal.overload;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.Function;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * A call that sends a single command and leaves no lease for the library to renew, such as {@code take} or
 * {@code query}. The same two overload limits apply as when acquiring a lock. The call counts against the limit on
 * unfinished calls, and its command may have to wait in the {@link InFlightLimiter}.
 */
public final class SingleCommandCall<T> extends QueuedCommand {

    private final Function<Duration, Mono<T>> command;
    private final LockOptions options;
    private final Sinks.One<Duration> permissionToSend = Sinks.one();

    /** @param command creates the command, given the remaining part of the command timeout */
    public SingleCommandCall(LockOptions options, Function<Duration, Mono<T>> command) {
        super(options.commandTimeout(), 0);
        this.options = options;
        this.command = command;
    }

    /**
     * Returns a {@code Mono} that sends the command and emits its result. The call is refused if too many calls are
     * unfinished. The command is queued if too many commands are unanswered. Subscribe only once, and never cancel:
     * call {@link #withdrawIfQueued} instead.
     *
     * @param afterReply adds steps that follow the reply. It receives the command's {@code Mono} and timeout. During
     *     these steps, the call still counts as unfinished, but the command counts as answered.
     */
    public Mono<T> admitAndSend(AdmissionControl admission, LockKey key, AdmissionControl.CallOrigin origin,
            BiFunction<Mono<T>, Duration, Mono<T>> afterReply) {
        return Mono.using(() -> admission.admit(key, options, origin, 0), slot -> {
            admission.sendWhenAllowed(this, key, origin, false);
            return permissionToSend.asMono().flatMap(left ->
                    afterReply.apply(command.apply(left).doOnSuccess(answer -> releaseSlotAfterReply())
                            .doOnError(this::releaseSlotAfterFailure), left));
        }, admission::releaseSlot);
    }

    @Override
    protected void send(Duration left) {
        permissionToSend.tryEmitValue(left);
    }

    @Override
    protected void onNotSent(Throwable failure) {
        permissionToSend.tryEmitError(failure);
    }
}
