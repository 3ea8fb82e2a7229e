package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.redislock.reactor.internal.lettuce.command.PublishingScript;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.store.KeyChangeSubscriptions;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.HexFormat;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Uses Pub/Sub to report changes of lock keys to waiting calls, while the main connection to a server has no client
 * tracking. Each process publishes its own changes, and listens on a {@link DeliveryCheckedPubSubConnection}.
 *
 * <p>If that connection fails, the waiting calls poll until a new one works. This process keeps publishing meanwhile,
 * because other processes may still be listening.
 *
 * <p>If the server denies or rejects Pub/Sub, publishing stops too, until a Pub/Sub connection works again. Otherwise
 * the denials would flood {@code ACL LOG}, with one entry for each lock's channel.
 */
public final class PubSubFallbackWaiterNotifier {

    /** How long a Pub/Sub connection must work before the backoff between reconnects is reset. */
    private static final Duration MIN_STABLE_DURATION = Duration.ofSeconds(3);

    /** The logger. Its name differs from the class name and must not change, because operators filter logs by it. */
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.internal.lettuce.pubsub.PubSub");

    private final Mono<StatefulRedisConnection<String, String>> openConnection;
    private final boolean cluster;
    private final String unusedKey;
    private final KeyWatcher watcher;
    private final Predicate<String> isKeyOnServer;
    private final String senderId = HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextLong());
    private final Disposable.Swap listening = Disposables.swap();
    private final AtomicReference<String> lastLoggedMode = new AtomicReference<>("");

    private volatile PubSubDialect dialect = PubSubDialect.CLASSIC;
    private volatile boolean publishing;
    private volatile @Nullable DeliveryCheckedPubSubConnection latestConnection;
    private volatile @Nullable KeyChangeSubscriptions subscriptions;
    private volatile Mono<Void> connectionClosed = Mono.empty();
    private volatile @Nullable String whyUntracked;
    private volatile String whyUnavailable = "";
    private volatile boolean scriptAccepted;

    /**
     * Creates the Pub/Sub fallback for a server without client tracking. It does nothing until it is started.
     *
     * @param openConnection opens a Pub/Sub connection to the server, and closes it again if the subscriber has
     *     cancelled
     * @param unusedKey a key that is never set, and that the ACL allows. The channels for test messages, which check
     *     that Pub/Sub works, are named after it.
     * @param isKeyOnServer tells whether a key belongs to this server
     */
    public PubSubFallbackWaiterNotifier(Mono<StatefulRedisConnection<String, String>> openConnection, boolean cluster,
            String unusedKey, KeyWatcher watcher, Predicate<String> isKeyOnServer) {
        this.unusedKey = unusedKey;
        this.openConnection = openConnection;
        this.cluster = cluster;
        this.watcher = watcher;
        this.isKeyOnServer = isKeyOnServer;
    }

    /**
     * Starts using Pub/Sub to tell waiters of changes to locks. Keeps a Pub/Sub connection open until the main
     * connection's socket closes.
     *
     * @param whyUntracked the reason why client tracking is unavailable, for the log
     * @param mainCommands the commands of the main connection
     * @param sessionEnded completes when the main connection's socket closes
     */
    public void start(String whyUntracked, RedisReactiveCommands<String, String> mainCommands,
            Mono<Void> sessionEnded) {
        this.whyUntracked = whyUntracked;
        this.whyUnavailable = "not connected";
        this.scriptAccepted = false;
        this.publishing = true;
        this.dialect = cluster ? PubSubDialect.SHARDED : PubSubDialect.CLASSIC;
        Flux<KeyChangeSubscriptions> preferred = connectAndListen(mainCommands).onErrorResume(
                failure -> dialect == PubSubDialect.SHARDED && RedisErrorKind.of(failure) == RedisErrorKind.UNSUPPORTED,
                unknown -> {
                    dialect = PubSubDialect.CLASSIC;
                    return connectAndListen(mainCommands);
                });
        FailedFeatureRetryBackoff retryPause = new FailedFeatureRetryBackoff(TimeSource.SYSTEM);
        Disposable started = preferred.flatMap(working -> TimeSource.SYSTEM.delay(MIN_STABLE_DURATION))
                .doOnError(this::fallBackToPolling)
                .retryWhen(retryPause.asRetrySpec())
                .subscribe(stable -> retryPause.onSuccess());
        listening.update(started);
        sessionEnded.subscribe(null, null, started::dispose);
    }

    private Flux<KeyChangeSubscriptions> connectAndListen(RedisReactiveCommands<String, String> mainCommands) {
        return Flux.usingWhen(openConnection.map(connection -> latestConnection = new DeliveryCheckedPubSubConnection(
                        (StatefulRedisPubSubConnection<String, String>) connection, mainCommands, dialect, senderId,
                        unusedKey, watcher, isKeyOnServer)),
                        DeliveryCheckedPubSubConnection::listenAndKeepCheckingDelivery,
                        ended -> Mono.fromRunnable(() -> connectionClosed = ended.close()))
                .doOnNext(this::activateSubscriptions);
    }

    private void activateSubscriptions(KeyChangeSubscriptions working) {
        publishing = true;
        subscriptions = working;
        whyUnavailable = "not connected";
        working.startAcceptingSubscriptions();
        logSwitchToPubSubOrPolling("Pub/Sub");
    }

    /**
     * Handles a failure of the Pub/Sub connection: waiters poll Redis until a new connection works. If the cause is an
     * unknown or denied command, this process also stops publishing messages when it changes a lock's key.
     *
     * <p>An ordinary break of a working connection is not logged, because a new connection normally opens at once.
     */
    private void fallBackToPolling(Throwable failure) {
        boolean hadWorked = subscriptions != null;
        subscriptions = null;
        whyUnavailable = String.valueOf(failure.getMessage()).replaceFirst("\\.$", "")
                + (RedisErrorKind.of(failure) == RedisErrorKind.DENIED ? ". Grant " + dialect.requiredAclRules() : "");
        if (isUnsupportedOrDenied(failure)) {
            publishing = false;
        }
        if (!hadWorked || !publishing) {
            logSwitchToPubSubOrPolling("polling");
        }
    }

    /**
     * Stops publishing and gives up the Pub/Sub connection. This is called when the server has rejected a lock script
     * that includes a PUBLISH, and has then accepted the same change without the PUBLISH.
     */
    public void stopPublishingAndDropConnection(Throwable rejection) {
        publishing = false;
        DeliveryCheckedPubSubConnection current = latestConnection;
        if (current != null) {
            current.fail(rejection);
        }
    }

    /** Returns whether the failure is an error reply that says that the command is unknown or denied. */
    private static boolean isUnsupportedOrDenied(Throwable failure) {
        return failure instanceof RedisCommandExecutionException && RedisErrorKind.of(failure).isUnsupportedOrDenied();
    }

    /**
     * Records that the server allows publishing from Lua scripts, because it has just run a script that publishes.
     * Without this proof, any unrecognized error from such a script is treated as a possible ban on publishing.
     */
    public void onPublishingScriptAccepted() {
        scriptAccepted = true;
    }

    /**
     * Returns whether a script's failure may mean that the server forbids publishing from scripts. Two kinds of error
     * reply count:
     * <ul>
     * <li>An error that says that a command is unknown or denied.
     * <li>An unrecognized error, because a proxy that inspects scripts rejects them in its own words. This kind counts
     *     only until a script that publishes has been accepted, because such a proxy would reject them all.
     * </ul>
     */
    public boolean isPossiblePublishingScriptRejection(@Nullable Throwable failure) {
        return failure instanceof RedisCommandExecutionException
                && (isUnsupportedOrDenied(failure) || !scriptAccepted
                        && RedisErrorKind.of(failure) == RedisErrorKind.OTHER);
    }

    /** Stops listening and publishing, because client tracking works now. The fallback can be started again. */
    public void stop() {
        listening.update(Disposables.disposed());
        publishing = false;
        if (!lastLoggedMode.getAndSet("").isEmpty()) {
            LOG.info("Callers that wait for a lock rely on client tracking now");
        }
    }

    /** Stops listening for good, and returns a {@code Mono} that completes when the Pub/Sub connection is closed. */
    public Mono<Void> close() {
        listening.dispose();
        return connectionClosed;
    }

    /** Returns the subscriptions of the Pub/Sub connection, or {@code null} while there is no working connection. */
    public @Nullable KeyChangeSubscriptions subscriptions() {
        KeyChangeSubscriptions current = subscriptions;
        return current != null && current.isOpen() ? current : null;
    }

    /**
     * Creates a request that runs the script and, if the script changes the lock, publishes a Pub/Sub message to the
     * lock's waiters; see {@link PublishingScript}. Returns {@code null} while publishing is switched off.
     */
    public <R> @Nullable StoreRequest<R> createPublishingRequest(String script, String key, String[] values,
            ReplyType<R> output) {
        PubSubDialect current = dialect;
        return !publishing ? null
                : current.publishingScriptFor(script).createRequest(key, values, output, current.channelOf(key),
                        senderId);
    }

    /**
     * Describes how waiters learn that a lock is free: by Pub/Sub or by polling. The text also says why client tracking
     * is unavailable and, when polling, why Pub/Sub is unavailable.
     */
    public String describePubSubOrPolling() {
        if (whyUntracked == null) {
            return "polling (still connecting)";
        }
        return subscriptions() != null ? "Pub/Sub (no client tracking: " + whyUntracked + ")"
                : "polling (no client tracking: " + whyUntracked + "; no Pub/Sub: " + whyUnavailable + ")";
    }

    private void logSwitchToPubSubOrPolling(String mode) {
        if (!lastLoggedMode.getAndSet(mode).equals(mode)) {
            LOG.info("Callers that wait for a lock rely on {}", describePubSubOrPolling());
        }
    }
}
