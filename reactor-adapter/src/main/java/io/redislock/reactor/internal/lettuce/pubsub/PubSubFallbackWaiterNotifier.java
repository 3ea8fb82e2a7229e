package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.store.KeyChangeSubscriptions;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Reports changes of keys through Pub/Sub while the main connection to a server has no tracking. Each process publishes
 * its own changes, and listens on a {@link CheckedPubSubConnection}.
 *
 * <p>If that connection fails, the waiters poll until a new one works. This process keeps publishing meanwhile, because
 * other processes may still be listening.
 *
 * <p>If the server denies or rejects Pub/Sub, publishing stops too, until a Pub/Sub connection works again. Otherwise
 * the denials would flood {@code ACL LOG}, with one entry for each lock's channel.
 */
public final class PubSubFallbackWaiterNotifier {

    /** How long a Pub/Sub connection must work before the backoff between reconnects is reset. */
    private static final Duration MIN_STABLE_DURATION = Duration.ofSeconds(3);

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
    private volatile @Nullable CheckedPubSubConnection latestConnection;
    private volatile @Nullable KeyChangeSubscriptions subscriptions;
    private volatile Mono<Void> connectionClosed = Mono.empty();
    private volatile @Nullable String whyUntracked;
    private volatile String whyUnavailable = "";
    private volatile boolean scriptAccepted;

    /**
     * @param openConnection opens a Pub/Sub connection, and closes it again if the subscriber has cancelled
     * @param unusedKey a key that the ACL allows and that is never set. The test channels are named after it.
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
     * Publishes as this process does on another node of the Cluster, until the main connection has shown what this node
     * supports. The releases that wait for that connection would otherwise wake no waiter.
     */
    public void publishLike(PubSubFallbackWaiterNotifier otherNode) {
        if (otherNode.publishing) {
            dialect = otherNode.dialect;
            publishing = true;
        }
    }

    /** Keeps a Pub/Sub connection open until the main connection's session ends. */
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
        return Flux.usingWhen(openConnection.map(connection -> latestConnection = new CheckedPubSubConnection(
                        (StatefulRedisPubSubConnection<String, String>) connection, mainCommands, dialect, senderId,
                        unusedKey, watcher, isKeyOnServer)),
                        CheckedPubSubConnection::listenAndCheck,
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

    /** An ordinary break of a working connection is not logged, because a new one normally opens at once. */
    private void fallBackToPolling(Throwable failure) {
        boolean hadWorked = subscriptions != null;
        subscriptions = null;
        whyUnavailable = Objects.toString(failure.getMessage(), failure.toString()).replaceFirst("\\.$", "")
                + (RedisErrorKind.of(failure) == RedisErrorKind.DENIED ? ". Grant " + dialect.requiredAclRules() : "");
        if (isUnsupportedOrDenied(failure)) {
            publishing = false;
        }
        if (!hadWorked || !publishing) {
            logSwitchToPubSubOrPolling("polling");
        }
    }

    /** This is called when the server has rejected a script that publishes, but accepted the same change without it. */
    public void onPublishingRejected(Throwable rejection) {
        publishing = false;
        CheckedPubSubConnection current = latestConnection;
        if (current != null) {
            current.fail(rejection);
        }
    }

    private static boolean isUnsupportedOrDenied(Throwable failure) {
        return failure instanceof RedisCommandExecutionException && RedisErrorKind.of(failure).isUnsupportedOrDenied();
    }

    public void onPublishingScriptAccepted() {
        scriptAccepted = true;
    }

    /**
     * An unrecognized error counts too, because a proxy that inspects scripts rejects them in its own words. It counts
     * only until a script that publishes has been accepted, because such a proxy would reject them all.
     */
    public boolean couldBePublishRejection(@Nullable Throwable failure) {
        return failure instanceof RedisCommandExecutionException
                && (isUnsupportedOrDenied(failure) || !scriptAccepted
                        && RedisErrorKind.of(failure) == RedisErrorKind.OTHER);
    }

    /** Stops listening and publishing, because tracking works now. The fallback can be started again. */
    public void stop() {
        listening.update(Disposables.disposed());
        publishing = false;
        if (!lastLoggedMode.getAndSet("").isEmpty()) {
            LOG.info("Callers that wait for a lock rely on client tracking now");
        }
    }

    /** Stops listening for good. */
    public Mono<Void> close() {
        listening.dispose();
        return connectionClosed;
    }

    /** Returns {@code null} while there is no working Pub/Sub connection. */
    public @Nullable KeyChangeSubscriptions subscriptions() {
        KeyChangeSubscriptions current = subscriptions;
        return current != null && current.isOpen() ? current : null;
    }

    /** Returns {@code null} while publishing is switched off. */
    public <R> @Nullable StoreRequest<R> createPublishingRequest(String script, String key, String[] values,
            ReplyType<R> output) {
        PubSubDialect current = dialect;
        return !publishing ? null
                : current.publishingScriptFor(script).createRequest(key, values, output, current.channelOf(key),
                        senderId);
    }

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
