package io.redislock.reactor.internal.overload;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.Function;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * A call that has one main command and needs no renewal afterwards, such as {@code query} or {@code take}. It passes
 * through {@link AdmissionControl} and the {@link InFlightLimiter}.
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
     * Subscribe to the result only once. To abandon the call, use {@link #withdrawIfQueued}; never cancel the
     * subscription.
     *
     * @param afterReply appends further steps to the command's {@code Mono}, given the part of the timeout that is left
     *     when the command is sent. The call is pending until these steps end, but its command is in flight only until
     *     Redis replies.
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
