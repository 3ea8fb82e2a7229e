package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.TrackingArgs;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.push.PushListener;
import io.lettuce.core.api.push.PushMessage;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.pubsub.PubSubFallbackWaiterNotifier;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * Server-assisted tracking: the server remembers which keys this connection has read, and pushes a message when one of
 * them changes ("Client-side caching in Redis", redis.io). Reads inside a script count, so a busy acquisition watches
 * its key with no further command and no gap. NOLOOP: what this connection itself writes is not pushed.
 *
 * <p>The server forgets the watched keys with the connection, and after a reconnect buffered commands are sent before
 * tracking can be switched on again. So once it is on, any key may have changed in between:
 * <pre>
 *   connected ---TRACKING---> OK: watching, and any key may have changed
 *             ---TRACKING---> refused: {@link PubSubFallbackWaiterNotifier} meanwhile, and again after growing pauses
 *             ---TRACKING---> unknown command: {@link PubSubFallbackWaiterNotifier} for as long as this socket lives
 *             ---TRACKING---> no answer, or the server is busy: again after growing pauses
 *   disconnected: not watching
 * </pre>
 */
final class Tracking implements PushListener {

    private static final Duration FIRST_PAUSE = Duration.ofSeconds(1);
    private static final String INVALIDATE = "invalidate";

    private final KeyWatcher watcher;
    private final Predicate<String> keys;
    private final PubSubFallbackWaiterNotifier fallback;
    private final Supplier<Mono<Void>> sessionEnd;
    private final Disposable.Swap switchingOn = Disposables.swap();
    private volatile boolean watching;

    /** @param keys that the server of this connection has */
    Tracking(KeyWatcher watcher, Predicate<String> keys, PubSubFallbackWaiterNotifier fallback,
            Supplier<Mono<Void>> sessionEnd) {
        this.watcher = watcher;
        this.keys = keys;
        this.fallback = fallback;
        this.sessionEnd = sessionEnd;
    }

    PubSubFallbackWaiterNotifier fallback() {
        return fallback;
    }

    /** Whether the server reports changes of the keys that are read from now on. */
    boolean isWatching() {
        return watching;
    }

    /**
     * There is a connection, which may be the same one after a reconnect.
     *
     * @param onError gets an {@code Error} that fails the command. That is sent during the read in which the
     *     {@link ReadErrorReporter} is installed, and which it therefore misses.
     */
    void connected(StatefulRedisConnection<String, String> connection, Consumer<Throwable> onError) {
        connection.removeListener(this); // it is the same one after a reconnect
        connection.addListener(this);
        switchingOn.update(switchOn(connection, onError).subscribe(ok -> {
            watching = true;
            fallback.stop();
            watcher.mayHaveChanged(keys);
        }));
        watcher.mayHaveLostWrites(keys);
    }

    void disconnected() {
        switchingOn.update(Disposables.disposed());
        watching = false;
        watcher.unwatched(keys);
    }

    void primaryReplaced() {
        watcher.primaryReplaced(keys);
    }

    @Override
    public void onPushMessage(PushMessage message) {
        if (!INVALIDATE.equals(message.getType())) {
            return;
        }
        List<Object> content = message.getContent(StringCodec.UTF8::decodeKey);
        if (content.size() > 1 && content.get(1) instanceof List<?> keys) {
            keys.forEach(key -> watcher.changed(String.valueOf(key)));
        } else {
            watcher.mayHaveChanged(keys); // FLUSHALL and FLUSHDB push null instead of keys
            watcher.mayHaveLostWrites(keys); // so does a demoted primary that drops its data for its successor's
        }
    }

    /** Emits if the server agrees while this socket lives. */
    private Mono<String> switchOn(StatefulRedisConnection<String, String> connection, Consumer<Throwable> onError) {
        if (!speaksResp3(connection)) {
            fallBack("it requires RESP3", connection); // the server would accept the command and then push nothing
            return Mono.empty();
        }
        AtomicBoolean refusedBefore = new AtomicBoolean();
        return Mono.defer(() -> LettuceReactiveApiShim.commandsOf(connection)
                .clientTracking(TrackingArgs.Builder.enabled().noloop()))
                .doOnError(StoreCommand::isOrWrapsError, onError)
                .doOnError(failure -> ServerProbe.isInconclusiveError(failure) && !refusedBefore.getAndSet(true),
                        refusal -> fallBack(refusal.getMessage()
                                + (RedisErrorKind.of(refusal) == RedisErrorKind.DENIED
                                        ? ". Grant +client|tracking" : ""),
                                connection))
                .onErrorComplete(failure -> !connection.isOpen()
                        || RedisErrorKind.of(failure) == RedisErrorKind.UNSUPPORTED)
                .retryWhen(new FailedFeatureRetryBackoff(TimeSource.SYSTEM, FIRST_PAUSE).asRetrySpec())
                .takeUntilOther(sessionEnd.get());
    }

    /** Whether client and server have agreed on RESP3, which clients try by default. */
    private static boolean speaksResp3(StatefulRedisConnection<String, String> connection) {
        return connection.getOptions().getConfiguredProtocolVersion() != ProtocolVersion.RESP2
                && !(connection instanceof StatefulRedisConnectionImpl<?, ?> known
                        && known.getConnectionState().getNegotiatedProtocolVersion() == ProtocolVersion.RESP2);
    }

    private void fallBack(String reason, StatefulRedisConnection<String, String> connection) {
        watching = false;
        fallback.start(reason, LettuceReactiveApiShim.commandsOf(connection), sessionEnd.get());
        watcher.unwatched(keys);
        watcher.mayHaveChanged(keys);
    }
}
