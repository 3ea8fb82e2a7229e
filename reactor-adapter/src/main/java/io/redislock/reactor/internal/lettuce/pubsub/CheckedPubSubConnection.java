package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.lettuce.core.pubsub.api.reactive.RedisPubSubReactiveCommands;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.store.KeyChangeSubscriptions;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.time.TimeSource;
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
 * A Pub/Sub connection that keeps checking that messages really arrive.
 *
 * <p>A queued process relies on a message to learn that the lock is free, but messages can get lost without any error:
 * a permission can be revoked, and some Redis services never deliver what a script publishes. This class therefore
 * keeps publishing test messages from a script on the main connection, and fails if one does not arrive.
 *
 * <p>The connection is closed at its first failure, so that Lettuce does not reconnect it. Some proxies disconnect a
 * client that sends an unsupported command, which Lettuce would resend after each reconnect.
 *
 * <p>One listener receives both confirmations and messages, so they are handled in the order in which Redis sent them.
 */
final class CheckedPubSubConnection extends RedisPubSubAdapter<String, String>
        implements KeyChangeSubscriptions.ChannelCommands, RedisConnectionStateListener {

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(5);
    /** The interval between checks while there are subscriptions, and the time that a test message may take. */
    private static final Duration CHECK_PERIOD = ProcessQueueStore.RENEWAL_PERIOD;
    /** Without a PING, a connection with no subscriptions would never notice its death, and proxies would close it. */
    private static final int PERIODS_PER_HEARTBEAT = 15;
    private static final int MAX_KEY_CANDIDATES = 4096;
    private static final int MAX_COMMANDS_IN_FLIGHT = 256;

    private final StatefulRedisPubSubConnection<String, String> connection;
    private final RedisPubSubReactiveCommands<String, String> redis;
    private final RedisReactiveCommands<String, String> mainCommands;
    private final PubSubDialect dialect;
    private final String senderId;
    private final Predicate<String> isKeyOnServer;
    /** The prefix of the made-up keys whose channels carry the test messages. */
    private final String checkKeyPrefix;
    private final KeyChangeSubscriptions subscriptions;
    private final Sinks.One<Throwable> failure = Sinks.one();
    /** Does nothing until {@link #listenAndCheck} creates the queue. No command comes that early. */
    private volatile Consumer<Mono<Void>> commandQueue = early -> { };
    private volatile Sinks.Empty<Void> checkMessageReceived = Sinks.empty();

    /** @param senderId the payload of this process's messages, by which it tells them from those of other processes */
    CheckedPubSubConnection(StatefulRedisPubSubConnection<String, String> connection,
            RedisReactiveCommands<String, String> mainCommands, PubSubDialect dialect, String senderId,
            String unusedKey, KeyWatcher watcher, Predicate<String> isKeyOnServer) {
        this.connection = connection;
        this.redis = LettuceReactiveApiShim.pubSubCommandsOf(connection);
        this.mainCommands = mainCommands;
        this.dialect = dialect;
        this.senderId = senderId;
        this.isKeyOnServer = isKeyOnServer;
        this.checkKeyPrefix = unusedKey + ':';
        this.subscriptions = new KeyChangeSubscriptions(this, watcher, isKeyOnServer, TimeSource.SYSTEM);
        connection.addListener((RedisPubSubAdapter<String, String>) this);
        connection.addListener((RedisConnectionStateListener) this);
    }

    /** Emits once the first test message has arrived, then stays open, and fails when the connection is unusable. */
    Flux<KeyChangeSubscriptions> listenAndCheck() {
        Flux<Void> furtherChecks = Flux.range(1, PERIODS_PER_HEARTBEAT)
                .concatMap(period -> TimeSource.SYSTEM.delay(CHECK_PERIOD)
                        .flatMap(tick -> !subscriptions.isEmpty() ? checkMessageDelivery()
                                : period < PERIODS_PER_HEARTBEAT ? Mono.empty()
                                : sendWithTimeout(checkKeyPrefix, (pubSub, unused) -> pubSub.ping())))
                .repeat();
        // A plain PUBLISH is tested first, because its error says more clearly whether it is unsupported or denied. All
        // processes use the same channel for it, so that Redis merges the denials into one ACL LOG entry.
        Flux<KeyChangeSubscriptions> working = sendWithTimeout(findUnusedKeyOnServer(checkKeyPrefix), dialect::publish)
                .then(Mono.defer(this::checkMessageDelivery))
                .thenReturn(subscriptions)
                .concatWith(furtherChecks.then(Mono.empty()))
                .doOnError(this::fail)
                .onErrorComplete();
        return Flux.merge(sendQueuedCommands().then(Mono.empty()), working,
                failure.asMono().flatMap(Mono::error));
    }

    private String findUnusedKeyOnServer(String prefix) {
        return IntStream.range(0, MAX_KEY_CANDIDATES).mapToObj(i -> prefix + i).filter(isKeyOnServer).findFirst()
                .orElse(prefix);
    }

    /**
     * The check also fails if an earlier subscription is still unconfirmed when the test message arrives. Redis answers
     * in order, so that confirmation will never come. This can happen under RESP2 when a Cluster slot moves: the server
     * unsubscribes the slot's channels on its own, and Lettuce mistakes that notice for the reply to a pending command.
     */
    private Mono<Void> checkMessageDelivery() {
        String key = findUnusedKeyOnServer(checkKeyPrefix + senderId);
        BooleanSupplier confirmationIsMissing = subscriptions.createStillUnconfirmedCheck();
        checkMessageReceived = Sinks.empty();
        Mono<Void> messageReceived = checkMessageReceived.asMono()
                .timeout(CHECK_PERIOD, connectionError("the messages that scripts publish do not arrive"),
                TimeSource.SYSTEM.timerScheduler());
        Mono<Void> confirmed = Mono.defer(() -> confirmationIsMissing.getAsBoolean()
                ? connectionError("a subscription was not confirmed") : Mono.empty());
        return awaitQueuedCommandsSent().then(sendWithTimeout(key, (pubSub, unused) -> dialect.subscribe(pubSub, key)
                .then(Mono.defer(() -> dialect.publishTestMessageFromScript(mainCommands, key)))
                .then(messageReceived)
                .then(confirmed)
                .then(dialect.unsubscribe(pubSub, key))));
    }

    private Mono<Void> awaitQueuedCommandsSent() {
        return Mono.create(sink -> commandQueue.accept(Mono.fromRunnable(sink::success)));
    }

    private static <T> Mono<T> connectionError(String reason) {
        return Mono.error(() -> new RedisConnectionException(reason));
    }

    void fail(Throwable cause) {
        failure.tryEmitValue(cause);
    }

    /** Lettuce rejects commands beyond its {@code requestQueueSize}, which would end all subscriptions. */
    private Flux<Void> sendQueuedCommands() {
        int inFlight = Math.max(1, Math.min(MAX_COMMANDS_IN_FLIGHT, connection.getOptions().getRequestQueueSize() / 2));
        // The queue needs no size limit, because each subscription has at most one command in it.
        return Flux.<Mono<Void>>create(queue -> commandQueue = queue::next)
                .flatMap(command -> command.doOnError(this::fail).onErrorComplete(), inFlight);
    }

    @Override
    public void subscribe(String key) {
        commandQueue.accept(sendWithTimeout(key, dialect::subscribe));
    }

    @Override
    public void unsubscribe(String key) {
        commandQueue.accept(sendWithTimeout(key, dialect::unsubscribe));
    }

    private Mono<Void> sendWithTimeout(String key,
            BiFunction<RedisPubSubReactiveCommands<String, String>, String, Mono<?>> command) {
        return Mono.defer(() -> command.apply(redis, key).then()).materialize()
                .timeout(COMMAND_TIMEOUT, connectionError("Redis does not answer"), TimeSource.SYSTEM.timerScheduler())
                .<Void>dematerialize()
                // When a waiter next finds the key busy, this process subscribes again, on the right server.
                .onErrorResume(error -> RedisErrorKind.of(error).isRedirection(),
                        moved -> Mono.fromRunnable(() -> subscriptions.forgetFailedSubscription(key)));
    }

    @Override
    public void message(String channel, String message) {
        String key = dialect.keyOfChannel(channel);
        if (key.startsWith(checkKeyPrefix)) {
            checkMessageReceived.tryEmitEmpty();
        } else {
            subscriptions.reportChangeOrUnsubscribe(key, senderId.equals(message));
        }
    }

    @Override
    public void subscribed(String channel, long count) {
        subscriptions.onSubscribed(dialect.keyOfChannel(channel));
    }

    @Override
    public void unsubscribed(String channel, long count) {
        subscriptions.onUnsubscribed(dialect.keyOfChannel(channel));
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

    /** Starts closing at once, without waiting for a subscriber. */
    Mono<Void> close() {
        subscriptions.close();
        // The client's shutdown may have closed the connection already, and Lettuce warns if it is closed twice.
        return connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed() ? Mono.empty()
                : Mono.fromFuture(connection.closeAsync(), true);
    }
}
