package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.lettuce.core.pubsub.api.reactive.RedisPubSubReactiveCommands;
import io.redislock.reactor.internal.lettuce.command.ReactiveApi;
import io.redislock.reactor.internal.lettuce.command.RedisError;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.QueueStore;
import io.redislock.reactor.internal.store.Subscriptions;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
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
 *
 * <p>A process in the queue depends on messages, so it keeps checking that it hears its own, from a script on the main
 * connection. A permission can be revoked, and some services accept what a script publishes and deliver nothing.
 */
final class PubSubConnection extends RedisPubSubAdapter<String, String>
        implements Subscriptions.Channels, RedisConnectionStateListener {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    /** How often the check runs while there are subscriptions, and how long its message may take. */
    private static final Duration CHECK = QueueStore.RENEWAL;
    /** In periods of the check. An idle connection would never notice that it is dead, and proxies close idle ones. */
    private static final int HEARTBEAT = 15;
    private static final int CANDIDATES = 4096;
    private static final int MOST_IN_FLIGHT = 256;

    private final StatefulRedisPubSubConnection<String, String> connection;
    private final RedisPubSubReactiveCommands<String, String> redis;
    private final RedisReactiveCommands<String, String> main;
    private final Dialect dialect;
    private final String sender;
    private final Predicate<String> keys;
    /** What the keys begin with whose channels are used for checks. */
    private final String checks;
    private final Subscriptions subscriptions;
    private final Sinks.One<Throwable> failure = Sinks.one();
    /** Queues a command, at most one for each subscription. There is none before {@link #listen}. */
    private volatile Consumer<Mono<Void>> commands = early -> { };
    private volatile Sinks.Empty<Void> echo = Sinks.empty();

    /** @param sender the text of this process's own messages */
    PubSubConnection(StatefulRedisPubSubConnection<String, String> connection,
            RedisReactiveCommands<String, String> main, Dialect dialect, String sender, String unusedKey,
            KeyWatcher watcher, Predicate<String> keys) {
        this.connection = connection;
        this.redis = ReactiveApi.ofPubSub(connection);
        this.main = main;
        this.dialect = dialect;
        this.sender = sender;
        this.keys = keys;
        this.checks = unusedKey + ':';
        this.subscriptions = new Subscriptions(this, watcher, keys, Time.SYSTEM);
        connection.addListener((RedisPubSubAdapter<String, String>) this);
        connection.addListener((RedisConnectionStateListener) this);
    }

    /** Emits after the first check, and fails when the connection is of no more use. */
    Flux<Subscriptions> listen() {
        Flux<Void> furtherChecks = Flux.range(1, HEARTBEAT)
                .concatMap(period -> Time.SYSTEM.delay(CHECK)
                        .flatMap(tick -> !subscriptions.isEmpty() ? check()
                                : period < HEARTBEAT ? Mono.empty() : call(checks, (pubSub, unused) -> pubSub.ping())))
                .repeat();
        // Outside a script, a refusal says more exactly whether the command is unknown or forbidden. All processes use
        // the same channel for this, so that their refusals are one entry in ACL LOG.
        Flux<Subscriptions> working = call(unusedKey(checks), dialect::publish)
                .then(Mono.defer(this::check))
                .thenReturn(subscriptions)
                .concatWith(furtherChecks.then(Mono.empty()))
                .doOnError(this::fail)
                .onErrorComplete();
        return Flux.merge(sendCommands().then(Mono.empty()), working, failure.asMono().flatMap(Mono::error));
    }

    /** Of this server, so that its channel is too. */
    private String unusedKey(String stem) {
        return IntStream.range(0, CANDIDATES).mapToObj(i -> stem + i).filter(keys).findFirst().orElse(stem);
    }

    /**
     * Subscribes, has a script publish, and waits for the message. That follows the confirmations of all earlier
     * commands, so one that is missing then will never come: under RESP2, Lettuce takes the unasked notice that a slot
     * has moved for the reply to the command in flight.
     */
    private Mono<Void> check() {
        String key = unusedKey(checks + sender);
        BooleanSupplier confirmationIsMissing = subscriptions.outstanding();
        echo = Sinks.empty();
        Mono<Void> heard = echo.asMono().timeout(CHECK, failing("the messages that scripts publish do not arrive"),
                Time.SYSTEM.timers());
        Mono<Void> confirmed = Mono.defer(() -> confirmationIsMissing.getAsBoolean()
                ? failing("a subscription was not confirmed") : Mono.empty());
        return inTurn().then(call(key, (pubSub, unused) -> dialect.subscribe(pubSub, key)
                .then(Mono.defer(() -> dialect.publishFromScript(main, key)))
                .then(heard)
                .then(confirmed)
                .then(dialect.unsubscribe(pubSub, key))));
    }

    /** Completes when the commands that are queued now have been sent. */
    private Mono<Void> inTurn() {
        return Mono.create(turn -> commands.accept(Mono.fromRunnable(turn::success)));
    }

    private static Mono<Void> failing(String reason) {
        return Mono.error(() -> new RedisConnectionException(reason));
    }

    /** Ends {@link #listen}. */
    void fail(Throwable cause) {
        failure.tryEmitValue(cause);
    }

    /** Lettuce rejects commands beyond its {@code requestQueueSize}, which would end all subscriptions. */
    private Flux<Void> sendCommands() {
        int inFlight = Math.max(1, Math.min(MOST_IN_FLIGHT, connection.getOptions().getRequestQueueSize() / 2));
        return Flux.<Mono<Void>>create(queue -> commands = queue::next)
                .flatMap(command -> command.doOnError(this::fail).onErrorComplete(), inFlight);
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
                .timeout(TIMEOUT, failing("Redis does not answer"), Time.SYSTEM.timers())
                .onErrorResume(error -> RedisError.of(error).isRedirection(),
                        moved -> Mono.fromRunnable(() -> subscriptions.failed(key)));
    }

    @Override
    public void message(String channel, String message) {
        String key = dialect.keyOf(channel);
        if (key.startsWith(checks)) {
            echo.tryEmitEmpty();
        } else {
            subscriptions.message(key, sender.equals(message));
        }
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
        fail(new RedisConnectionException("the connection was closed"));
    }

    /** Begins to close, and returns what completes when that is done. */
    Mono<Void> close() {
        subscriptions.close();
        // The shutdown of the client may have come first, and Lettuce warns of a second close.
        return connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed() ? Mono.empty()
                : Mono.fromFuture(connection.closeAsync(), true);
    }
}
