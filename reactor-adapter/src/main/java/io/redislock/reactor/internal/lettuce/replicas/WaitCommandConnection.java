package io.redislock.reactor.internal.lettuce.replicas;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.protocol.AsyncCommand;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.RedisCommand;
import io.netty.channel.Channel;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * A connection that is dedicated to the WAIT command, because WAIT blocks the connection on which it is sent.
 *
 * <p>When its socket breaks, the connection is closed instead of reconnecting. WAIT covers only the writes that were
 * made on its own socket. If Lettuce resent it on a new socket, there would be nothing to wait for, and even a frozen
 * replica would count as up to date.
 *
 * <p>Calls fail with a {@link StoreFailure} when a retry cannot help.
 */
final class WaitCommandConnection implements RedisConnectionStateListener {

    /**
     * The minimum time to keep waiting for WAIT's reply after WAIT's own timeout has passed. If there is still no
     * reply, the connection counts as dead.
     *
     * <p>A shorter time would mistake a brief pause of the server for a dead connection. A longer time would leave too
     * little of the default command timeout to replace a dead connection.
     */
    private static final Duration MIN_REPLY_GRACE_PERIOD = Duration.ofMillis(1500);

    private final StatefulRedisConnection<String, String> connection;
    private final RequiredReplicas replicas;
    private final Duration replyGracePeriod;
    private final RequiredReplicaCounter replicaCounter = new RequiredReplicaCounter();
    private final AtomicBoolean open = new AtomicBoolean(true);
    private final @Nullable EventLoopWatchdog loopWatchdog;
    /**
     * Aborts the current wait for a reply. It is completed when the connection's event loop is found to be blocked,
     * because a blocked loop cannot read the reply. The field is {@code null} while no reply is awaited.
     */
    private volatile Sinks.@Nullable Empty<Void> abortSignal;
    /**
     * The number of replicas that the next WAIT requests. It starts as the configured number. If the options require
     * all connected replicas, it is updated after each WAIT with the count from INFO.
     */
    private volatile int requiredReplicaCount;

    /**
     * The outcome of one WAIT.
     *
     * @param stale whether WAIT was sent with an outdated number of replicas to wait for, and must be repeated. This
     *     happens if all connected replicas are required, and the INFO sent right after WAIT shows a different number
     *     of them.
     */
    record WaitResult(long acknowledged, int required, boolean stale) {

        boolean hasEnoughReplicas() {
            return !stale && acknowledged >= required;
        }
    }

    /**
     * Wraps an open connection.
     *
     * @param connectTime how long connecting took. It is added to the time allowed for each reply, so that a distant
     *     server gets more time.
     */
    WaitCommandConnection(StatefulRedisConnection<String, String> connection, RequiredReplicas replicas,
            Duration connectTime) {
        this.connection = connection;
        this.replicas = replicas;
        this.requiredReplicaCount = replicas.count();
        this.replyGracePeriod = MIN_REPLY_GRACE_PERIOD.plus(connectTime);
        Channel channel = HiddenField.channelOf(connection);
        this.loopWatchdog = channel == null ? null
                : new EventLoopWatchdog(channel.eventLoop(), () -> abortSignal != null,
                () -> Optional.ofNullable(abortSignal).ifPresent(Sinks.Empty::tryEmitEmpty));
        connection.addListener(this);
    }

    /**
     * Waits for the replicas to acknowledge the lock commands that another connection has sent, and emits how many
     * replicas did so in time.
     *
     * <p>WAIT covers only the writes of the connection that sends it. So this connection makes a write of its own
     * before WAIT: it deletes {@code marker}. A replica that has received this deletion has also received the earlier
     * lock commands.
     *
     * @param marker a temporary key that the other connection has just set. If the key is absent, the connections lead
     *     to different servers, and the {@code Mono} fails.
     */
    Mono<WaitResult> deleteMarkerAndAwaitReplicas(SameServerProofKey marker, Duration waitTimeout) {
        return Mono.defer(() -> {
            List<RedisCommand<String, String, ?>> batch = new ArrayList<>();
            if (marker.needsAsking()) {
                batch.add(new Command<>(CommandType.ASKING, ReplyType.STATUS.createOutput()));
            }
            Mono<Long> deleted = addCommand(batch, CommandType.DEL, ReplyType.INTEGER,
                    newCommandArgs().addKey(marker.key()))
                    .filter(keys -> keys == 1)
                    .switchIfEmpty(Mono.error(() -> new RedisException("a second connection reached another server")));
            return sendBatch(batch, deleted.then(addWaitCommand(batch, waitTimeout)), waitTimeout);
        });
    }

    /**
     * Sends another WAIT, to give the replicas more time to acknowledge the same writes as in the last call to
     * {@link #deleteMarkerAndAwaitReplicas}.
     */
    Mono<WaitResult> awaitReplicas(Duration waitTimeout) {
        return Mono.defer(() -> {
            List<RedisCommand<String, String, ?>> batch = new ArrayList<>();
            return sendBatch(batch, addWaitCommand(batch, waitTimeout), waitTimeout);
        });
    }

    private Mono<WaitResult> addWaitCommand(List<RedisCommand<String, String, ?>> batch, Duration waitTimeout) {
        int requested = requiredReplicaCount;
        Mono<Long> acknowledged = addCommand(batch, CommandType.WAIT, ReplyType.INTEGER,
                newCommandArgs().add(requested).add(waitTimeout.toMillis()))
                .onErrorMap(RedisCommandExecutionException.class, error -> mapErrorReply("WAIT", error));
        if (!replicas.allConnected()) {
            return acknowledged.map(count -> new WaitResult(count, requested, false));
        }
        List<String> sections = replicaCounter.chooseInfoSections(TimeSource.SYSTEM.nanoTime());
        Mono<String> info = addCommand(batch, CommandType.INFO, ReplyType.STATUS, newCommandArgs().addValues(sections))
                .onErrorMap(RedisCommandExecutionException.class, error -> mapErrorReply("INFO", error));
        return acknowledged.flatMap(count -> info
                .map(reply -> replicaCounter.countRequiredReplicasFromInfo(reply,
                        count < requested ? waitTimeout : Duration.ZERO))
                .doOnNext(now -> requiredReplicaCount = now)
                .map(now -> new WaitResult(count, now, now != requested)));
    }

    private Throwable mapErrorReply(String command, RedisCommandExecutionException error) {
        RedisErrorKind kind = RedisErrorKind.of(error);
        if (kind == RedisErrorKind.BUSY || kind.isServerNotWritable()) {
            return error;
        }
        String hint = ". Grant +" + command.toLowerCase(Locale.ROOT) + ": see ACL SETUSER";
        return StoreFailure.outcomeUnknown("Redis refuses " + command + ", which " + replicas.describeOption()
                + " needs: "
                + error.getMessage() + (kind == RedisErrorKind.DENIED ? hint : ""), error);
    }

    private <T> Mono<T> addCommand(List<RedisCommand<String, String, ?>> batch, CommandType type, ReplyType<T> output,
            CommandArgs<String, String> args) {
        var command = new AsyncCommand<>(new Command<>(type, output.createOutput(), args));
        Sinks.One<T> reply = Sinks.one();
        command.whenComplete((value, failure) -> {
            if (failure instanceof RedisCommandExecutionException) {
                reply.tryEmitError(failure);
            } else if (failure != null || !isOpen()) {
                reply.tryEmitError(new RedisException("the connection for WAIT was lost", failure));
            } else if (value == null) {
                reply.tryEmitError(StoreFailure.outcomeUnknown("Redis answered " + type + " with nil", null));
            } else {
                reply.tryEmitValue(value);
            }
        });
        batch.add(command);
        return reply.asMono();
    }

    private Mono<WaitResult> sendBatch(List<RedisCommand<String, String, ?>> batch, Mono<WaitResult> count,
            Duration waitTimeout) {
        Sinks.Empty<Void> blocked = Sinks.empty();
        abortSignal = blocked;
        connection.dispatch(batch);
        if (loopWatchdog != null) {
            loopWatchdog.startWatching();
        }
        return count.timeout(TimeSource.SYSTEM.delay(waitTimeout.plus(replyGracePeriod)).then().or(blocked.asMono()),
                        Mono.error(() -> new RedisException("Redis did not answer WAIT")))
                .doOnTerminate(() -> abortSignal = null)
                .doOnError(failure -> !(failure instanceof StoreFailure), failure -> close());
    }

    private static CommandArgs<String, String> newCommandArgs() {
        return new CommandArgs<>(StringCodec.UTF8);
    }

    boolean isOpen() {
        return open.get();
    }

    @Override
    public void onRedisDisconnected(RedisChannelHandler<?, ?> handler) {
        close();
    }

    /**
     * Starts closing the connection at once, and returns a {@code Mono} that completes when it is closed. The result of
     * a second call completes without waiting.
     */
    Mono<Void> close() {
        return open.getAndSet(false) ? RedisEndpointConnector.closeConnection(connection) : Mono.empty();
    }
}
