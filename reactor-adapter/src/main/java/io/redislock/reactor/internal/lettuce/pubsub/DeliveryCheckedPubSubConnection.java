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
 * A Pub/Sub connection that receives messages about changes to locks, and keeps checking that messages really arrive.
 *
 * <p>A process that is queued for a lock relies on a message to learn that the lock is free. But messages can get lost
 * without any error. For example, a permission can be revoked, and some Redis services never deliver what a script
 * publishes. This class therefore keeps publishing test messages from a script, on the connection that carries the lock
 * commands. If a test message does not arrive, the Pub/Sub connection counts as failed.
 *
 * <p>The Pub/Sub connection is closed at its first failure, so that Lettuce does not reconnect it. Some Redis proxies
 * disconnect a client that sends an unsupported command. Lettuce would resend that command after each reconnect, and be
 * disconnected again.
 *
 * <p>One listener receives both subscription confirmations and messages, so they are handled in the order in which
 * Redis sent them.
 */
final class DeliveryCheckedPubSubConnection extends RedisPubSubAdapter<String, String>
        implements KeyChangeSubscriptions.ChannelCommands, RedisConnectionStateListener {

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(5);
    /**
     * The interval at which the delivery of messages is checked while there are subscriptions. It is also the time that
     * the test message may take to arrive.
     */
    private static final Duration CHECK_PERIOD = ProcessQueueStore.RENEWAL_PERIOD;
    /**
     * The interval between PINGs on a connection without subscriptions, as a multiple of {@link #CHECK_PERIOD}. Without
     * them, an idle connection would never notice that it is dead, and proxies would close it.
     */
    private static final int PERIODS_PER_HEARTBEAT = 15;
    private static final int MAX_KEY_CANDIDATES = 4096;
    private static final int MAX_COMMANDS_IN_FLIGHT = 256;

    private final StatefulRedisPubSubConnection<String, String> connection;
    private final RedisPubSubReactiveCommands<String, String> redis;
    private final RedisReactiveCommands<String, String> mainCommands;
    private final PubSubDialect dialect;
    private final String senderId;
    private final Predicate<String> isKeyOnServer;
    /**
     * The prefix of the made-up lock keys for testing Pub/Sub. This class publishes test messages on the channel of
     * such a key, and checks that they arrive.
     */
    private final String checkKeyPrefix;
    private final KeyChangeSubscriptions subscriptions;
    private final Sinks.One<Throwable> failure = Sinks.one();
    /**
     * A callback that queues a command, such as SUBSCRIBE, for sending on this connection. The callback does nothing
     * until {@link #listenAndKeepCheckingDelivery} has created the queue, but no command is expected that early.
     */
    private volatile Consumer<Mono<Void>> commandQueue = early -> { };
    private volatile Sinks.Empty<Void> checkMessageReceived = Sinks.empty();

    /**
     * Wraps an open Pub/Sub connection, and registers as its listener.
     *
     * @param senderId a random ID that this process sends as the payload of its messages about locks, so that it can
     *     tell them from the messages of other processes
     */
    DeliveryCheckedPubSubConnection(StatefulRedisPubSubConnection<String, String> connection,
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

    /**
     * Puts this Pub/Sub connection into service, and keeps publishing test messages to check that messages arrive on
     * it.
     *
     * @return a {@code Flux} that emits the object for subscribing to channels once the first test message has arrived.
     *     The {@code Flux} then stays open, and fails when the connection becomes unusable.
     */
    Flux<KeyChangeSubscriptions> listenAndKeepCheckingDelivery() {
        Flux<Void> furtherChecks = Flux.range(1, PERIODS_PER_HEARTBEAT)
                .concatMap(period -> TimeSource.SYSTEM.delay(CHECK_PERIOD)
                        .flatMap(tick -> !subscriptions.isEmpty() ? checkMessageDelivery()
                                : period < PERIODS_PER_HEARTBEAT ? Mono.empty()
                                : sendWithTimeout(checkKeyPrefix, (pubSub, unused) -> pubSub.ping())))
                .repeat();
        // Test a plain PUBLISH before testing one inside a script. If the plain command fails, Redis says more clearly
        // whether PUBLISH is unsupported or denied by the ACL.
        // All processes use the same channel for this first test. Redis merges denials for one channel into a single
        // ACL LOG entry, so the tests do not flood that log.
        Flux<KeyChangeSubscriptions> working = sendWithTimeout(findUnusedKeyOnServer(checkKeyPrefix), dialect::publish)
                .then(Mono.defer(this::checkMessageDelivery))
                .thenReturn(subscriptions)
                .concatWith(furtherChecks.then(Mono.empty()))
                .doOnError(this::fail)
                .onErrorComplete();
        return Flux.merge(sendCommandsWithLimitedConcurrency().then(Mono.empty()), working,
                failure.asMono().flatMap(Mono::error));
    }

    /**
     * Makes up a lock key whose Pub/Sub channel can carry test messages on this server. Appends a number to
     * {@code prefix} so that the key hashes to one of this server's Cluster slots. Returns {@code prefix} unchanged if
     * no number fits.
     */
    private String findUnusedKeyOnServer(String prefix) {
        return IntStream.range(0, MAX_KEY_CANDIDATES).mapToObj(i -> prefix + i).filter(isKeyOnServer).findFirst()
                .orElse(prefix);
    }

    /**
     * Checks that messages arrive: subscribes to a test channel, publishes to it from a script, and waits for the
     * message.
     *
     * <p>The check also fails if an earlier subscription is still unconfirmed when the message arrives. Redis answers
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

    /** Completes when the commands that are queued now have been sent. */
    private Mono<Void> awaitQueuedCommandsSent() {
        return Mono.create(sink -> commandQueue.accept(Mono.fromRunnable(sink::success)));
    }

    private static Mono<Void> connectionError(String reason) {
        return Mono.error(() -> new RedisConnectionException(reason));
    }

    /** Gives up this connection, by failing the {@code Flux} that {@link #listenAndKeepCheckingDelivery} returned. */
    void fail(Throwable cause) {
        failure.tryEmitValue(cause);
    }

    /**
     * Sends the queued commands, and limits how many are in flight. Lettuce rejects commands beyond its
     * {@code requestQueueSize}, and such a failure would end all subscriptions.
     */
    private Flux<Void> sendCommandsWithLimitedConcurrency() {
        int inFlight = Math.max(1, Math.min(MAX_COMMANDS_IN_FLIGHT, connection.getOptions().getRequestQueueSize() / 2));
        // The queue needs no size limit, because each channel subscription has at most one command in it.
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

    /**
     * Sends a command, such as SUBSCRIBE, for the Pub/Sub channel of a lock key. Fails if Redis does not reply in time.
     */
    private Mono<Void> sendWithTimeout(String key,
            BiFunction<RedisPubSubReactiveCommands<String, String>, String, Mono<?>> command) {
        return Mono.defer(() -> command.apply(redis, key).then())
                .timeout(COMMAND_TIMEOUT, connectionError("Redis does not answer"), TimeSource.SYSTEM.timerScheduler())
                // On a Cluster redirect, just forget the subscription to this lock's channel. When a waiting caller
                // next finds the lock busy, this process subscribes again, on the right server.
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
        subscriptions.markSubscribedAndReportChange(dialect.keyOfChannel(channel));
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

    /** Starts closing the connection at once, and returns a {@code Mono} that completes when it is closed. */
    Mono<Void> close() {
        subscriptions.close();
        // The client's shutdown may have closed the connection already, and Lettuce warns if it is closed twice.
        return connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed() ? Mono.empty()
                : Mono.fromFuture(connection.closeAsync(), true);
    }
}
