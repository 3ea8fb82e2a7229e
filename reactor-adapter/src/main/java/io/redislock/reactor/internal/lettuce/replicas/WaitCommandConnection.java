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
import io.redislock.reactor.internal.lettuce.connection.ReadErrorReporter;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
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
 * The connection that deletes markers and sends WAIT. Its methods fail with a {@link StoreFailure} when a retry cannot
 * help.
 *
 * <p>When its socket breaks, the connection is closed instead of reconnecting. If Lettuce resent WAIT on a new socket,
 * there would be no write to wait for, and even a frozen replica would count as up to date.
 */
final class WaitCommandConnection implements RedisConnectionStateListener {

    /**
     * How long a reply may take beyond WAIT's own timeout before the connection counts as dead. A shorter time would
     * mistake a brief pause of the server for that. A longer time would leave too little of the default command timeout
     * to replace the connection.
     */
    private static final Duration MIN_REPLY_GRACE_PERIOD = Duration.ofMillis(1500);

    private final StatefulRedisConnection<String, String> connection;
    private final RequiredReplicas replicas;
    private final Duration replyGracePeriod;
    private final RequiredReplicaCounter replicaCounter = new RequiredReplicaCounter();
    private final AtomicBoolean open = new AtomicBoolean(true);
    private final @Nullable EventLoopWatchdog loopWatchdog;
    /**
     * Completes if the event loop is blocked and so cannot read the reply. It is {@code null} while none is awaited.
     */
    private volatile Sinks.@Nullable Empty<Void> abortSignal;
    private volatile int requiredReplicaCount;

    /**
     * @param stale whether WAIT must be repeated, because the INFO after it shows that a different number of replicas
     *     is required
     */
    record WaitResult(long acknowledged, int required, boolean stale) {

        boolean hasEnoughReplicas() {
            return !stale && acknowledged >= required;
        }
    }

    /** The connect time is added to the time allowed for each reply, so that a distant server gets more. */
    WaitCommandConnection(StatefulRedisConnection<String, String> connection, RequiredReplicas replicas,
            Duration connectTime) {
        this.connection = connection;
        RedisEndpointConnector.leaveTimeoutsToCommands(connection);
        this.replicas = replicas;
        this.requiredReplicaCount = replicas.count();
        this.replyGracePeriod = MIN_REPLY_GRACE_PERIOD.plus(connectTime);
        Channel channel = HiddenField.channelOf(connection);
        this.loopWatchdog = channel == null ? null
                : new EventLoopWatchdog(channel.eventLoop(), () -> abortSignal != null,
                () -> Optional.ofNullable(abortSignal).ifPresent(Sinks.Empty::tryEmitEmpty));
        if (channel != null) {
            ReadErrorReporter.installOn(channel, error -> close());
        }
        connection.addListener(this);
    }

    Mono<WaitResult> deleteMarkerAndAwaitReplicas(MarkerKey marker, Duration waitTimeout) {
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

    /** Gives the replicas more time to acknowledge the last {@link #deleteMarkerAndAwaitReplicas}. */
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
                .map(reply -> replicaCounter.countRequired(reply,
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
        return count.materialize()
                .timeout(TimeSource.SYSTEM.delay(waitTimeout.plus(replyGracePeriod)).then().or(blocked.asMono()),
                        Mono.error(() -> new RedisException("Redis did not answer WAIT")))
                .<WaitResult>dematerialize()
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

    /** Starts closing at once. The result of a second call completes without waiting for that to end. */
    Mono<Void> close() {
        return open.getAndSet(false) ? Sockets.closeConnection(connection) : Mono.empty();
    }
}
