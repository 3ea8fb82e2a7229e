package io.redislock.reactor.internal.overload;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.Function;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * An API call that has one main Redis command and needs no automatic renewal afterwards. Examples are {@code query},
 * which reads a lock's value, and {@code take}, which sets a lock's key with a fixed expiry.
 *
 * <p>This class protects against overload. It refuses the call if the process has too many unfinished calls. It queues
 * the command in the {@link InFlightLimiter} if Redis has too many unanswered commands.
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
     * Returns a {@code Mono} that performs this API call by sending its Redis command, and emits the result. Two
     * separate limits apply:
     * <ul>
     * <li>If the process has too many unfinished API calls, the {@code Mono} fails at once.
     * <li>If Redis has too many unanswered commands, the command waits in a queue.
     * </ul>
     *
     * <p>Subscribe only once. To abandon the call, use {@link #withdrawIfQueued}; never cancel the subscription.
     *
     * @param afterReply appends further steps to the command's {@code Mono}. It also receives the part of the timeout
     *     that is left when the command is sent. The API call counts as unfinished until these steps end, but its
     *     command counts as answered as soon as Redis replies.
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
