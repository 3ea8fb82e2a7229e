package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.lettuce.core.pubsub.api.reactive.RedisPubSubReactiveCommands;
import io.redislock.reactor.internal.lettuce.command.RedisError;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.Subscriptions;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * The connection that carries {@link Subscriptions}. It ends at its first failure: after a reconnect, Lettuce would
 * resend the command on which a proxy has just hung up.
 *
 * <p>Confirmations and messages come through one listener, which keeps their order.
 */
final class Subscriber extends RedisPubSubAdapter<String, String>
        implements Subscriptions.Channels, RedisConnectionStateListener {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    /** A connection that only listens would never notice that it is dead, and proxies close idle ones. */
    private static final Duration HEARTBEAT = Duration.ofSeconds(15);
    private static final int CANDIDATES = 4096;
    private static final int MOST_IN_FLIGHT = 256;

    private final StatefulRedisPubSubConnection<String, String> connection;
    private final RedisPubSubReactiveCommands<String, String> redis;
    private final Dialect dialect;
    private final String sender;
    private final String unusedKey;
    private final Subscriptions subscriptions;
    private final Sinks.One<Throwable> failure = Sinks.one();
    /** Queues a command, at most one for each subscription. There is none before {@link #listen}. */
    private volatile Consumer<Mono<Void>> commands = early -> { };

    /** @param sender the text of this process's own messages */
    @SuppressWarnings("deprecation") // the successor of reactive() needs Lettuce 7.8
    Subscriber(StatefulRedisPubSubConnection<String, String> connection, Dialect dialect, String sender,
            KeyWatcher watcher, Predicate<String> keys) {
        this.connection = connection;
        this.redis = connection.reactive();
        this.dialect = dialect;
        this.sender = sender;
        this.unusedKey = IntStream.range(0, CANDIDATES).mapToObj(i -> sender + i).filter(keys).findFirst()
                .orElse(sender);
        this.subscriptions = new Subscriptions(this, watcher, keys, Time.SYSTEM);
        connection.addListener((RedisPubSubAdapter<String, String>) this);
        connection.addListener((RedisConnectionStateListener) this);
    }

    /** Emits once the server has accepted all three commands, and fails when the connection is of no more use. */
    Flux<Subscriptions> listen() {
        Mono<Void> unsubscribe = call(unusedKey, dialect::unsubscribe);
        Flux<Subscriptions> working = call(unusedKey, dialect::publish)
                .then(call(unusedKey, dialect::subscribe))
                .then(unsubscribe)
                .thenReturn(subscriptions)
                .concatWith(Time.SYSTEM.delay(HEARTBEAT).then(unsubscribe).repeat().then(Mono.empty()))
                .doOnError(failure::tryEmitValue)
                .onErrorComplete();
        return Flux.merge(sendCommands().then(Mono.empty()), working, failure.asMono().flatMap(Mono::error));
    }

    /** Lettuce rejects commands beyond its {@code requestQueueSize}, which would end all subscriptions. */
    private Flux<Void> sendCommands() {
        int inFlight = Math.max(1, Math.min(MOST_IN_FLIGHT, connection.getOptions().getRequestQueueSize() / 2));
        return Flux.<Mono<Void>>create(queue -> commands = queue::next)
                .flatMap(command -> command.doOnError(failure::tryEmitValue).onErrorComplete(), inFlight);
    }

    @Override
    public void subscribe(String key) {
        commands.accept(call(key, dialect::subscribe));
    }

    @Override
    public void unsubscribe(String key) {
        commands.accept(call(key, dialect::unsubscribe));
    }

    /** A redirect is not followed: the next read of the key finds its server. */
    private Mono<Void> call(String key,
            BiFunction<RedisPubSubReactiveCommands<String, String>, String, Mono<?>> command) {
        return Mono.defer(() -> command.apply(redis, key).then())
                .timeout(TIMEOUT, Mono.error(() -> new RedisConnectionException("Redis does not answer")),
                        Time.SYSTEM.timers())
                .onErrorResume(error -> RedisError.of(error).isRedirection(),
                        moved -> Mono.fromRunnable(() -> subscriptions.failed(key)));
    }

    @Override
    public void message(String channel, String message) {
        subscriptions.message(dialect.keyOf(channel), sender.equals(message));
    }

    @Override
    public void subscribed(String channel, long count) {
        subscriptions.subscribed(dialect.keyOf(channel));
    }

    @Override
    public void unsubscribed(String channel, long count) {
        subscriptions.unsubscribed(dialect.keyOf(channel));
    }

    @Override
    public void smessage(String channel, String message) {
        message(channel, message);
    }

    @Override
    public void ssubscribed(String channel, long count) {
        subscribed(channel, count);
    }

    @Override
    public void sunsubscribed(String channel, long count) {
        unsubscribed(channel, count);
    }

    @Override
    public void onRedisDisconnected(RedisChannelHandler<?, ?> handler) {
        failure.tryEmitValue(new RedisConnectionException("the connection was closed"));
    }

    /** Begins to close, and returns what completes when that is done. */
    Mono<Void> close() {
        subscriptions.close();
        // The shutdown of the client may have come first, and Lettuce warns of a second close.
        return connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed() ? Mono.empty()
                : Mono.fromFuture(connection.closeAsync(), true);
    }
}
