package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.TrackingArgs;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.push.PushListener;
import io.lettuce.core.api.push.PushMessage;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.reactor.internal.lettuce.command.RedisError;
import io.redislock.reactor.internal.lettuce.pubsub.PubSub;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import java.util.function.Supplier;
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
 *             ---TRACKING---> refused: {@link PubSub} instead, until the next connection
 *             ---TRACKING---> an error that says nothing: {@link PubSub} meanwhile, and again after growing pauses
 *             ---TRACKING---> no answer, or the server is busy: once more
 *   disconnected: not watching
 * </pre>
 */
final class Tracking implements PushListener {

    private static final Duration AGAIN_AFTER = Duration.ofSeconds(1);
    private static final int MOST_DOUBLINGS = 6;
    private static final String INVALIDATE = "invalidate";

    private final KeyWatcher watcher;
    private final Predicate<String> keys;
    private final PubSub fallback;
    private final Supplier<Mono<Void>> sessionEnd;
    private volatile boolean watching;
    /** Counts connects and disconnects, so that a delayed attempt for an earlier connection is dropped. */
    private volatile int connections;

    /** @param keys that the server of this connection has */
    Tracking(KeyWatcher watcher, Predicate<String> keys, PubSub fallback, Supplier<Mono<Void>> sessionEnd) {
        this.watcher = watcher;
        this.keys = keys;
        this.fallback = fallback;
        this.sessionEnd = sessionEnd;
    }

    PubSub fallback() {
        return fallback;
    }

    /** Whether the server reports changes of the keys that are read from now on. */
    boolean isWatching() {
        return watching;
    }

    /** There is a connection, which may be the same one after a reconnect. */
    void connected(StatefulRedisConnection<String, String> connection) {
        connection.removeListener(this); // it is the same one after a reconnect
        connection.addListener(this);
        switchOn(connection, ++connections, 0);
    }

    void disconnected() {
        connections++;
        watching = false;
        watcher.unwatched(keys);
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
        }
    }

    /** @param errors how many error replies this connection has had to it */
    private void switchOn(StatefulRedisConnection<String, String> connection, int forConnection, int errors) {
        if (forConnection != connections) {
            return;
        }
        if (!speaksResp3(connection)) {
            fallBack("it requires RESP3"); // the server would accept the command and then push nothing
            return;
        }
        Endpoint.commands(connection).clientTracking(TrackingArgs.Builder.enabled().noloop()).subscribe(ok -> {
            if (forConnection == connections) {
                watching = true;
                fallback.stop();
                watcher.mayHaveChanged(keys);
            }
        }, failure -> {
            RedisError kind = RedisError.of(failure);
            boolean error = WriteProbe.isInconclusive(failure);
            if (error && errors == 0) {
                fallBack(failure.getMessage() + (kind == RedisError.DENIED ? ". Grant +client|tracking" : ""));
            }
            if ((!error || kind == RedisError.OTHER) && connection.isOpen()) {
                Time.SYSTEM.schedule(() -> switchOn(connection, forConnection, error ? errors + 1 : errors),
                        AGAIN_AFTER.multipliedBy(1L << Math.min(errors, MOST_DOUBLINGS)));
            }
        });
    }

    /** Whether client and server have agreed on RESP3, which clients try by default. */
    private static boolean speaksResp3(StatefulRedisConnection<String, String> connection) {
        return connection.getOptions().getConfiguredProtocolVersion() != ProtocolVersion.RESP2
                && !(connection instanceof StatefulRedisConnectionImpl<?, ?> known
                        && known.getConnectionState().getNegotiatedProtocolVersion() == ProtocolVersion.RESP2);
    }

    private void fallBack(String reason) {
        watching = false;
        fallback.start(reason, sessionEnd.get());
        watcher.unwatched(keys);
        watcher.mayHaveChanged(keys);
    }
}
