package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.redislock.reactor.internal.lettuce.command.PublishingScript;
import io.redislock.reactor.internal.lettuce.command.RedisError;
import io.redislock.reactor.internal.lettuce.command.ScriptOutput;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.Subscriptions;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/**
 * Pub/Sub on one server, for as long as its main connection goes without tracking. A {@link Subscriber} that fails is
 * replaced after a pause, and waiters poll meanwhile. Publishing goes on, because other processes may be listening.
 * A refusal ends both until the next main connection.
 */
public final class PubSub {

    private static final Retry RECONNECT = Retry.backoff(Long.MAX_VALUE, Duration.ofMillis(100))
            .maxBackoff(Duration.ofMinutes(1)).transientErrors(true).filter(failure -> !isRefusal(failure))
            .scheduler(Time.SYSTEM.timers());
    private static final Log LOG = Log.of(PubSub.class);

    private record Publishing(Dialect dialect, Map<String, PublishingScript> scripts) {
    }

    private final Mono<StatefulRedisConnection<String, String>> connecting;
    private final boolean cluster;
    private final KeyWatcher watcher;
    private final Predicate<String> keys;
    private final String sender = Long.toHexString(ThreadLocalRandom.current().nextLong());
    private final Disposable.Swap listening = Disposables.swap();
    private final AtomicReference<String> logged = new AtomicReference<>("");

    private volatile @Nullable Publishing publishing;
    private volatile @Nullable Subscriptions subscriptions;
    private volatile Mono<Void> closed = Mono.empty();
    private volatile @Nullable String whyUntracked;
    private volatile String obstacle = "";
    private volatile boolean scriptAccepted;

    /**
     * @param connecting opens a Pub/Sub connection to the server; a cancelled one is closed
     * @param keys that the server has
     */
    public PubSub(Mono<StatefulRedisConnection<String, String>> connecting, boolean cluster, KeyWatcher watcher,
            Predicate<String> keys) {
        this.connecting = connecting;
        this.cluster = cluster;
        this.watcher = watcher;
        this.keys = keys;
    }

    /** @param until completes when the main connection ends */
    public void start(String whyUntracked, Mono<Void> until) {
        this.whyUntracked = whyUntracked;
        this.obstacle = "not connected";
        this.scriptAccepted = false;
        Flux<Subscriptions> preferred = !cluster ? listen(Dialect.CLASSIC) : listen(Dialect.SHARDED).onErrorResume(
                failure -> RedisError.of(failure) == RedisError.UNSUPPORTED, unknown -> listen(Dialect.CLASSIC));
        Disposable started = preferred.doOnError(failure -> !isRefusal(failure), this::failed)
                .retryWhen(RECONNECT)
                .subscribe(this::connected, this::refused);
        listening.update(started);
        until.subscribe(null, null, started::dispose);
    }

    private Flux<Subscriptions> listen(Dialect dialect) {
        return Flux.usingWhen(connecting.map(connection -> new Subscriber(
                        (StatefulRedisPubSubConnection<String, String>) connection, dialect, sender, watcher, keys)),
                        Subscriber::listen, subscriber -> Mono.fromRunnable(() -> closed = subscriber.close()))
                .doFirst(() -> publishing = new Publishing(dialect, new ConcurrentHashMap<>()));
    }

    private void connected(Subscriptions working) {
        subscriptions = working;
        obstacle = "not connected";
        working.open();
        log("Pub/Sub");
    }

    /** A connection that has worked is normally back at once, which is not worth a line. */
    private void failed(Throwable failure) {
        obstacle = String.valueOf(failure.getMessage());
        if (subscriptions == null) {
            log("polling");
        }
        subscriptions = null;
    }

    /** The server does not allow Pub/Sub, or no script that publishes. */
    public void refused(Throwable refusal) {
        Publishing last = publishing;
        obstacle = refusal.getMessage() + (last != null && RedisError.of(refusal) == RedisError.DENIED
                ? ". Grant " + last.dialect.permissions() : "");
        stop();
        log("polling");
    }

    /** Whether this is an error reply that says that a command is unknown or forbidden. */
    private static boolean isRefusal(Throwable failure) {
        return failure instanceof RedisCommandExecutionException && RedisError.of(failure).rulesOutCommand();
    }

    /** The server has run a script that publishes. */
    public void scriptAccepted() {
        scriptAccepted = true;
    }

    /**
     * Whether this failure of a script that publishes may be a refusal. A proxy that inspects scripts rejects them in
     * its own words, but then from the first one on.
     */
    public boolean mayRejectScripts(@Nullable Throwable failure) {
        return failure instanceof RedisCommandExecutionException
                && (isRefusal(failure) || !scriptAccepted && RedisError.of(failure) == RedisError.OTHER);
    }

    public void stop() {
        listening.update(Disposables.disposed());
        publishing = null;
    }

    /** Stops for good, and returns what completes when the connection is closed. */
    public Mono<Void> close() {
        listening.dispose();
        return closed;
    }

    /** Absent while no message can arrive. */
    public @Nullable Subscriptions subscriptions() {
        Subscriptions present = subscriptions;
        return present != null && present.isOpen() ? present : null;
    }

    /** The script as a {@link PublishingScript}; {@code null} while nothing is published. */
    public <R> @Nullable StoreRequest<R> publishing(String script, String key, String[] values,
            ScriptOutput<R> output) {
        Publishing present = publishing;
        return present == null ? null : present.scripts.computeIfAbsent(script, present.dialect::publishing)
                .request(key, values, output, present.dialect.channelOf(key), sender);
    }

    /** The mode, and what would improve it. */
    public String describe() {
        if (whyUntracked == null) {
            return "polling (still connecting)";
        }
        return subscriptions() != null ? "Pub/Sub (no client tracking: " + whyUntracked + ")"
                : "polling (no client tracking: " + whyUntracked + "; no Pub/Sub: " + obstacle + ")";
    }

    private void log(String mode) {
        if (!logged.getAndSet(mode).equals(mode)) {
            LOG.info("Callers that wait for a lock rely on {}", describe());
        }
    }
}
